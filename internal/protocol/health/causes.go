package health

// causesOf lists, for each kind that can be the effect of another, the kinds that explain it, the likeliest first.
// It has no cycle.
var causesOf = map[*Kind][]*Kind{
	RootKeyAtRisk:    {KeeperDown},
	LogDown:          {TopicsGone, TopicsMissing, TopicsUnusable, LogUnreached, LogClosed},
	MemberUnjoined:   {LogDown},
	DiskFillsUp:      {DiskFull},
	Lagging:          {TopicsGone, TopicsMissing, LogDown},
	BrokersOutOfSync: {LogDown},
	StartStalled:     {TopicsMissing, TopicsUnusable, LogUnreached},
	MemberSealed:     {EmptyDisk},
	MemberDiverged:   {LogDamaged},
	MemberStalled:    {TopicsGone, LogDamaged, LogClosed, LogCutOff},
	MemberUnsure:     {TopicsGone, LogDown, LogDamaged, DigestsDiffer, NoReadQuorum},
	NoWriteQuorum: {
		DiskFull, MemberDown, MemberSealed, LogDamaged, DatabaseUnreachable, StoreDeleted, MemberDiverged, MemberStalled,
		DiskFillsUp, MemberUnjoined,
	},
	NoReadQuorum: {
		Unreadable, DiskFull, MemberDown, MemberSealed, LogDamaged, DatabaseUnreachable, AuditFailing, MemberDiverged,
		MemberEmpty, MemberUnjoined,
	},
}

// rootCause returns the kind that explains k in the end, among those that are present. That may be k itself.
func rootCause(k *Kind, present map[*Kind]*Finding) *Kind {
	for _, cause := range append([]*Kind{present[k].dueTo}, causesOf[k]...) {
		if present[cause] != nil {
			return rootCause(cause, present)
		}
	}
	return k
}
