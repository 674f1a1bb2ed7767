package reference

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// This file follows "Copies" in docs/design/protocol-lifecycle.md.

const amend = metapb.OpKind_IMPORT_AMEND

func syncs(op *metapb.Op) bool { return options(op).SyncMark != "" }

func syncFits(p *metapb.Prepare, op *metapb.Op) bool {
	if !syncs(op) {
		return !is(op, amend)
	}
	in := op.Options.Imported
	takesMark := is(op, bring, bringDestroyed, destroy, purge, setMetadata, setLimits) || is(op, amend) && in.GetLast() && in.GetSkipped() == 0
	return takesMark && len(p.Ops) <= 64 && len(op.Options.SyncMark) <= 64
}

func (s *secret) refusesAmend(in *metapb.Imported) dsv.Code {
	n, added := s.purgedTo+in.Version, len(in.Intervals)-1
	switch {
	case s.importing:
		return dsv.CodeImporting
	case in.Version < 1, in.Version > s.count():
		return dsv.CodeNotFound
	case in.Intervals[0].ToUs == 0 && n != s.live(), added > 0 && n != s.last():
		return dsv.CodeVersionMismatch
	case in.Intervals[added].ToUs == 0 && s.destroyed(n):
		return dsv.CodeDestroyed
	case len(s.versions[n-1].intervals)+added > 1000:
		return dsv.CodeTooManyUndeletes
	}
	return ""
}

// amend changes a version at the log's time t.
func (s *secret) amend(o *metapb.OpOptions, t int64, r *metapb.OpResult) {
	r.Version = s.purgedTo + o.Imported.Version
	v := s.versions[r.Version-1]
	advance := func(at int64) int64 {
		s.boundary = max(s.boundary, min(at, t))
		return s.boundary
	}
	for i, given := range o.Imported.Intervals {
		if i > 0 {
			v.intervals = append(v.intervals, &metapb.Interval{FromUs: advance(given.FromUs), UndeletedBy: given.UndeletedBy})
		}
		if iv := v.interval(); iv.ToUs == 0 && given.ToUs != 0 {
			iv.ToUs, iv.DeletedBy = advance(given.ToUs), given.DeletedBy
		}
	}
	from := v.interval().FromUs
	v.DueUs, v.ExpiresUs, v.Deleted = o.GetDueUs(), 0, nil
	if o.ExpiresUs != 0 {
		v.ExpiresUs = max(o.ExpiresUs, from)
	}
	if d := o.Imported.Deleted; d != nil {
		v.Deleted = &metapb.Stamp{By: d.By, AtUs: max(min(d.AtUs, t), from)}
	}
	if s.live() == r.Version {
		r.ValidFromUs, r.ExpiresUs, r.DueUs = from, v.ExpiresUs, v.DueUs
	}
}
