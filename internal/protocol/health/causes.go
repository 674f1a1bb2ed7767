package health

import "slices"

// causesOf lists, for each kind that can be the effect of another, the kinds that explain it, the likeliest first.
// It has no cycle.
var causesOf = map[*Kind][]*Kind{
	RootKeyAtRisk:    {KeeperDown},
	LogDown:          {TopicsGone, TopicsMissing, TopicsUnusable, LogUnreached, LogClosed},
	MemberUnjoined:   {LogDown},
	DiskFillsUp:      {DiskFull},
	Lagging:          {TopicsGone, TopicsMissing, LogDown, LogSlow},
	BrokersOutOfSync: {LogDown},
	StartStalled:     {TopicsMissing, TopicsUnusable, LogUnreached},
	MemberSealed:     {EmptyDisk},
	MemberDiverged:   {LogDamaged},
	MemberStalled:    {TopicsGone, LogDamaged, LogClosed, LogCutOff},
	MemberUnsure:     {TopicsGone, LogDown, LogDamaged, DigestsDiffer, NoReadQuorum, LogSlow},
	NoWriteQuorum: {
		DiskFull, MemberDown, MemberSealed, LogDamaged, DatabaseUnreachable, StoreDeleted, MemberDiverged, MemberStalled,
		DiskFillsUp, MemberUnjoined,
	},
	NoReadQuorum: {
		Unreadable, DiskFull, MemberDown, MemberSealed, LogDamaged, DatabaseUnreachable, AuditFailing, MemberDiverged,
		MemberEmpty, MemberUnjoined, MemberStalled,
	},
}

// rootCause returns the finding among those present that explains f in the end. That may be f itself.
func rootCause(f *Finding, present []*Finding) *Finding {
	if i := slices.IndexFunc(present, f.isExplainedBy); i >= 0 {
		return rootCause(present[i], present)
	}
	for _, kind := range append([]*Kind{f.dueTo}, causesOf[f.Kind]...) {
		if i := slices.IndexFunc(present, func(cause *Finding) bool { return cause.Kind == kind }); i >= 0 {
			return rootCause(present[i], present)
		}
	}
	return f
}

func (f *Finding) isExplainedBy(cause *Finding) bool {
	return slices.ContainsFunc(cause.explains, func(e explained) bool {
		return e.kind == f.Kind && (e.subject == "" || e.subject == f.subject)
	})
}
