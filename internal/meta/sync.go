package meta

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// A secret has a sync mark as long as every operation since its creation has had one. It then contains only what an
// importer has written, so the importer may continue without overwriting anybody's change. The same holds for the
// limits of a namespace.

// needsSync reports whether the PREPARE is void below format.Sync.
func (p *Prepare) needsSync() bool { return slices.ContainsFunc(p.Msg.GetOps(), hasSyncMark) }

// needsLimitsSync reports whether the PREPARE is void below format.LimitsSync.
func (p *Prepare) needsLimitsSync() bool {
	return slices.ContainsFunc(p.Msg.GetOps(), func(op *metapb.Op) bool { return op.GetKind() == metapb.OpKind_SET_LIMITS && hasSyncMark(op) })
}

func hasSyncMark(op *metapb.Op) bool { return op.GetOptions().GetSyncMark() != "" }

func validSync(op *metapb.Op) bool {
	k, in := op.GetKind(), op.GetOptions().GetImported()
	switch {
	case len(op.GetOptions().GetSyncMark()) > dsv.MaxSyncMark:
		return false
	case k == metapb.OpKind_IMPORT_AMEND:
		return hasSyncMark(op) && in.GetLast() && in.GetSkipped() == 0
	}
	return !hasSyncMark(op) || isImport(k) || Destroys(k) || k == metapb.OpKind_SET_METADATA || k == metapb.OpKind_SET_LIMITS
}

// mayAmend is the precondition of IMPORT_AMEND, which may only extend a version's history. It also reads the version.
func (m *machine) mayAmend(s *opState) (dsv.Code, error) {
	in, row := s.op.GetOptions().GetImported(), s.secret.row
	if row.GetImporting() {
		return dsv.CodeImporting, nil
	}
	if in.GetVersion() == 0 || in.GetVersion() > LastPublicNumber(row) {
		return dsv.CodeNotFound, nil
	}
	v, err := m.version(s.path, row.GetPurgedTo()+in.GetVersion())
	if err != nil {
		return "", err
	}
	s.named = []*versionState{v}
	given := in.GetIntervals()
	reopens := v.row.GetInterval().GetToUs() != 0 && given[0].GetToUs() == 0
	switch {
	case reopens, len(given) > 1 && v.n != row.GetLastVersion():
		return dsv.CodeVersionMismatch, nil
	case s.destroyed(v) && given[len(given)-1].GetToUs() == 0:
		return dsv.CodeDestroyed, nil
	case int(v.row.GetEarlier())+len(given) > MaxIntervals:
		return dsv.CodeTooManyUndeletes, nil
	}
	return "", nil
}

// amend gives a version the intervals, the deletion and the dates that it has got at its source.
func (m *machine) amend(s *opState, res *metapb.OpResult) error {
	o, v := s.op.GetOptions(), s.named[0]
	if o.GetMetadata() == nil { // Otherwise setMetadata has done it.
		m.touch(s)
	}
	if err := m.extendIntervals(s, v, o.GetImported().GetIntervals()); err != nil {
		return err
	}
	if err := m.importExposure(o.GetImported(), v.row); err != nil {
		return err
	}
	from := v.row.GetInterval().GetFromUs()
	v.row.DueUs = o.GetDueUs()
	v.row.ExpiresUs = 0
	if expires := o.GetExpiresUs(); expires != 0 {
		v.row.ExpiresUs = max(expires, from)
	}
	v.row.Deleted = nil
	if d := o.GetImported().GetDeleted(); d != nil {
		v.row.Deleted = &metapb.Stamp{By: d.GetBy(), AtUs: max(m.clampToPast(d.GetAtUs()), from)}
	}
	res.Version = v.n
	if v.row.GetInterval().GetToUs() == 0 {
		s.makeLive(v.row, res)
	}
	return m.put(v.key, v.old, v.row)
}

// extendIntervals ends the open interval of a version as the first of given ends, and adds the others.
func (m *machine) extendIntervals(s *opState, v *versionState, given []*metapb.Interval) error {
	row, newest := s.secret.row, v.row.GetInterval()
	if newest == nil {
		return corrupt(v.key, "a version without an interval")
	}
	if to := given[0].GetToUs(); to != 0 && newest.GetToUs() == 0 {
		row.BoundaryUs = max(row.GetBoundaryUs(), m.clampToPast(to))
		newest.ToUs = row.GetBoundaryUs()
		newest.DeletedBy = given[0].GetDeletedBy()
		s.clearLive()
	}
	for _, next := range m.importIntervals(row, given[1:]) {
		if err := m.put(intervalKey(m.p, s.path, v.n, v.row.GetEarlier()), nil, v.row.GetInterval()); err != nil {
			return err
		}
		v.row.Earlier++
		v.row.Interval = next
	}
	return nil
}
