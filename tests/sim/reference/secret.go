package reference

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

type secret struct {
	versions    []*version // number 1 first
	boundary    int64      // the latest beginning or end of an interval
	changed     int64      // offset of the newest change
	moved       int64      // offset of the last purge that has moved versions
	destroyedTo uint64     // by a DESTROY of all, or a limit
	purgedTo    uint64
	lastSet     int64
	syncMark    string
	metadata
}

type version struct {
	*metapb.VersionRow
	intervals []*metapb.Interval
}

// secret returns an empty one if there is none.
func (m *Machine) secret(namespace, key string) *secret {
	if s := m.secrets[name{namespace, key}]; s != nil {
		return s
	}
	return new(secret)
}

func (s *secret) last() uint64 { return uint64(len(s.versions)) }

func (s *secret) newest() *version { return s.versions[s.last()-1] }

func (v *version) interval() *metapb.Interval { return v.intervals[len(v.intervals)-1] }

// live is the number of the version whose interval is open, 0 if none is.
func (s *secret) live() uint64 {
	if s.last() == 0 || s.newest().interval().ToUs != 0 {
		return 0
	}
	return s.last()
}

func (s *secret) destroyed(n uint64) bool { return n <= s.destroyedTo || s.versions[n-1].Destroyed }

// count is how many versions callers see.
func (s *secret) count() uint64 { return s.last() - s.purgedTo }

// expires is the expiry of the version whose interval is open.
func (s *secret) expires() int64 {
	if s.live() == 0 {
		return 0
	}
	return s.newest().ExpiresUs
}

// due is the due date of the version whose interval is open.
func (s *secret) due() int64 {
	if s.live() == 0 {
		return 0
	}
	return s.newest().DueUs
}

// current is the number by which callers know the version that is live at t, 0 if none is.
func (s *secret) current(t int64) uint64 {
	if s.live() == 0 || s.expires() != 0 && s.expires() <= t {
		return 0
	}
	return s.count()
}

// named returns the stored numbers of the versions that an operation names, or else of the last one.
func (s *secret) named(op *metapb.Op) (numbers []uint64, highest uint64) {
	if len(op.Versions) == 0 {
		return []uint64{s.last()}, s.last()
	}
	for _, n := range op.Versions {
		if n >= 1 && n <= s.count() {
			highest = s.purgedTo + n
			numbers = append(numbers, highest)
		}
	}
	return numbers, highest
}

// attachedUnder is the label that only a purge removes, if it names a namespace above its secret.
const attachedUnder = "dsv.attached-under"

// refuses returns why an operation cannot be done at a time and an offset, "" if it can.
func (s *secret) refuses(p *metapb.Prepare, op *metapb.Op, t, offset int64, level uint32) dsv.Code {
	o, live, exists := options(op), s.current(t) != 0, s.count() > 0 || s.revision > 0
	named, highest := s.named(op)
	switch c := o.Metadata; {
	case s.importing && !is(op, bring, bringDestroyed, amend, purge, setMetadata):
		return dsv.CodeImporting
	case syncs(op) && exists && s.syncMark == "":
		return dsv.CodeExists
	case is(op, amend) && s.refusesAmend(o.Imported) != "":
		return s.refusesAmend(o.Imported)
	case live && is(op, create, undelete), o.Imported != nil && s.count() > 0 && !s.importing && !syncs(op):
		return dsv.CodeExists
	case s.live() == 0 && is(op, update, remove), s.count() == 0 && is(op, undelete, destroy, hide, show),
		!exists && is(op, purge), len(named) < len(op.Versions) && !o.IgnoreMissing:
		return dsv.CodeNotFound
	case !live && is(op, update):
		return dsv.CodeExpired
	case op.KnownVersion != nil && highest > *op.KnownVersion:
		return "overtaken"
	case is(op, undelete, hide, show) && !o.IgnoreMissing && slices.ContainsFunc(named, s.destroyed):
		return dsv.CodeDestroyed
	case is(op, undelete, show) && !live && highest == s.last() && !s.destroyed(highest) && len(s.newest().intervals) == 1000:
		return dsv.CodeTooManyUndeletes
	case op.IfVersion != nil && *op.IfVersion != s.current(t), o.IfLastVersion != nil && *o.IfLastVersion != s.count(),
		o.IfUnchangedSince != nil && (*o.IfUnchangedSince < max(s.changed, offset-offset%dsv.LogPlaces) || *o.IfUnchangedSince >= offset),
		is(op, keep) && (op.KeptVersion <= s.purgedTo || op.KeptVersion > s.last()),
		is(op, renew) && (!live || op.KeptVersion != s.last()),
		is(op, bring, bringDestroyed) && o.Imported.Version != s.count()+uint64(o.Imported.Skipped)+1:
		return dsv.CodeVersionMismatch
	case is(op, update, put, renew) && op.IfVersion == nil && o.IfLastVersion == nil && (s.limits.GetCasRequired() || p.Inherited.GetCasRequired()):
		return dsv.CodeCASRequired
	case o.IfPlain != nil && *o.IfPlain != (s.count() > 0 && !s.newest().Json):
		return dsv.CodeVersionMismatch
	case c == nil:
	case c.IfExists && !exists, is(op, setMetadata) && hasDue(op) && s.live() == 0:
		return dsv.CodeNotFound
	case c.IfRevision != nil && *c.IfRevision != s.revision:
		return dsv.CodeRevisionMismatch
	case denied(s.limits, c):
		return dsv.CodeDenied
	case len(s.labelsAfter(c)) > 64:
		return dsv.CodeTooManyLabels
	case level >= 7 && strings.HasPrefix(p.Namespace, s.labels[attachedUnder]+"/") && s.labelsAfter(c)[attachedUnder] != s.labels[attachedUnder]:
		return dsv.CodeLocked
	}
	return ""
}

// datesAgain returns the expiry and the due date of the live value, if an operation stores it again at now.
func (s *secret) datesAgain(p *metapb.Prepare, op *metapb.Op, now int64) (expires, due int64) {
	expires, due = s.expires(), s.due()
	if set := s.expiry(p, op, now, 0); set != 0 || op.GetDropsExpiry() {
		expires = set
	}
	if given := options(op).GetDueUs(); given != 0 && (due == 0 || !op.GetKeepsDue()) {
		due = given
	}
	return expires, due
}

// change does operation i of a transaction that commits.
func (m *Machine) change(p *metapb.Prepare, i int, holders []uint32) *metapb.OpResult {
	op := p.Ops[i]
	s := m.secret(p.Namespace, op.Key)
	named, highest := s.named(op)
	r := &metapb.OpResult{Key: op.Key, Kind: op.Kind, Version: highest, PurgedTo: s.purgedTo}
	if op.Kind == keep {
		r.Kind, r.Version, r.Unchanged = op.RequestedKind, op.KeptVersion, true
		if m.config.Level >= 9 && op.KeptVersion == s.last() {
			r.ExpiresUs, r.DueUs = s.expires(), s.due()
		}
		return r
	}
	if is(op, create, put) && s.moved != 0 && s.moved == s.changed && m.config.Level >= 7 {
		r.Replaced = &metapb.Replaced{Moved: true}
	}
	m.secrets[name{p.Namespace, op.Key}], s.changed = s, m.head.Offset
	now, by := max(s.boundary+1, m.head.TUs), ""
	if m.config.Level >= 2 && len(p.Caller) <= 32 {
		by = p.Caller
	}
	s.syncMark = options(op).SyncMark
	c := options(op).Metadata
	if c != nil || is(op, hide, show, purge, amend, renew) {
		s.lastSet = max(s.lastSet+1, m.head.TUs)
	}
	if c != nil {
		s.labels, s.limits, s.firstSet = s.labelsAfter(c), changed(s.limits, c), cmp.Or(s.firstSet, s.lastSet)
		s.revision++
	}
	end := func(by string) {
		if s.live() == 0 {
			return
		}
		to := now
		if s.current(now) == 0 {
			to, by = s.expires(), ""
		}
		iv := s.newest().interval()
		iv.ToUs, iv.DeletedBy, s.boundary, r.ValidToUs = to, by, now, to
	}
	begin := func(v *version, by string) {
		end("")
		v.intervals = append(v.intervals, &metapb.Interval{FromUs: now, UndeletedBy: by})
		v.Deleted, v.ExpiresUs = nil, s.expiry(p, op, now, v.ExpiresUs)
		s.boundary, r.ValidFromUs, r.ExpiresUs = now, now, v.ExpiresUs
		r.DueUs = v.DueUs
		r.ValidToUs = 0 // only a DELETE or DESTROY tells it
	}
	var destruction *metapb.Destruction
	if by != "" {
		destruction = &metapb.Destruction{By: by, AtUs: now, After: s.destroyedTo, ByImport: syncs(op) && m.config.Level >= 7}
	}
	added := &version{VersionRow: &metapb.VersionRow{
		ShareSet: slices.Concat(p.Txid, two(i)), RequestedAtUs: p.RequestedAtUs, Author: p.Caller, PaddedSize: op.PaddedSize,
		Digests: op.Digests, CommittedOffset: m.head.Offset, ShareSetEUs: m.head.EUs, Holders: holders, Json: options(op).Json,
		DueUs: options(op).GetDueUs()}}
	switch {
	case is(op, create, update, put):
		if s.live() != 0 && m.config.Level >= 6 && (s.newest().Json || s.expires() != 0 || s.due() != 0) {
			r.Replaced = &metapb.Replaced{Json: s.newest().Json, ExpiresUs: s.expires(), DueUs: s.due()}
		}
		if op.GetInheritsDates() && s.current(now) != 0 {
			added.ExpiresUs, added.DueUs = s.datesAgain(p, op, now)
		}
		begin(added, "")
		s.versions = append(s.versions, added)
		r.Version = s.last()
		if most := uint64(max(s.limits.GetMaxVersions(), p.Inherited.GetMaxVersions())); most > 0 && s.count() > most {
			s.trimmedTo, s.destroyedTo = max(s.trimmedTo, s.last()-most), max(s.destroyedTo, s.last()-most)
		}
	case is(op, bring, bringDestroyed):
		s.bring(p, op, added, m.head.TUs)
		r.Version = s.last()
		if s.live() != 0 {
			r.ValidFromUs, r.ExpiresUs, r.DueUs = s.boundary, s.expires(), s.due()
		}
	case is(op, renew):
		v := s.newest()
		if s.expiry(p, op, now, 0) != 0 {
			v.RenewedUs = now
		}
		v.ExpiresUs, v.DueUs = s.datesAgain(p, op, now)
		r.Kind, r.Unchanged, r.ExpiresUs, r.DueUs = op.RequestedKind, true, v.ExpiresUs, v.DueUs
	case is(op, amend):
		s.amend(op.Options, m.head.TUs, r)
	case is(op, setMetadata) && hasDue(op):
		s.newest().DueUs, r.DueUs = *op.Options.DueUs, *op.Options.DueUs
	case is(op, remove):
		end(by)
	case is(op, purge) && s.count() == 0:
		r.Version = 0
	case op.All, is(op, purge):
		end(by)
		if s.destroyedTo < s.last() {
			s.newest().DestructionOfAll = destruction
			s.noteMove(options(op).MovedTo, m.head.Offset)
		} else if to := options(op).MovedTo; to != nil && m.config.Level >= 7 {
			s.noteMove(to, m.head.Offset)
			s.newest().Moved.AtUs = m.head.TUs
		}
		s.destroyedTo = s.last()
	case is(op, destroy, hide):
		for _, n := range named {
			v := s.versions[n-1]
			if is(op, destroy) && v.Destroyed && v.Imported != nil && m.config.Level >= 9 {
				v.DestroyRequested = true
			}
			if is(op, destroy) && n <= s.trimmedTo && m.config.Level >= 6 {
				v.Destroyed, v.Digests, v.Holders, v.DueUs = true, nil, nil, 0
			}
		}
		for _, n := range slices.DeleteFunc(named, s.destroyed) {
			if n == s.live() {
				end(by)
			}
			if v := s.versions[n-1]; is(op, destroy) {
				v.Destroyed, v.Destruction, v.Digests, v.Holders, v.DueUs = true, destruction, nil, nil, 0
			} else if v.Deleted == nil {
				v.Deleted = &metapb.Stamp{By: by, AtUs: now}
			}
		}
	case is(op, undelete, show):
		for _, n := range slices.DeleteFunc(named, s.destroyed) {
			v := s.versions[n-1]
			if n == s.last() && s.current(m.head.TUs) == 0 {
				begin(v, by)
				continue
			}
			v.Deleted, v.ExpiresUs = nil, s.expiry(p, op, now, v.ExpiresUs)
			if n == s.last() {
				r.ExpiresUs = v.ExpiresUs
			}
		}
	}
	if in := options(op).Imported; in != nil && in.GetExposure() > s.versions[r.Version-1].Exposure {
		s.versions[r.Version-1].Exposure = in.GetExposure()
		m.configRow.ExposedImport = m.head.Offset
	}
	if is(op, purge) {
		s.purgedTo, s.metadata = s.last(), metadata{}
	}
	r.Labeled = len(s.labels) > 0
	return r
}
