package meta

import (
	"cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// noShards is the operation number in the share set of a version that an import skips. No transaction has that many
// operations, so holders never mistake another version's shards for those of a skipped one.
const noShards = 0xffff

func validImport(op *metapb.Op) bool {
	in := op.GetOptions().GetImported()
	destroyed := op.GetKind() == metapb.OpKind_IMPORT_DESTROYED
	mayBeLive := in.GetLast() && !destroyed && in.GetDeleted() == nil
	authors := []string{in.GetWritten().GetBy(), in.GetDeleted().GetBy(), in.GetDestroyed().GetBy()}
	for i, iv := range in.GetIntervals() {
		mayBeOpen := mayBeLive && i == len(in.GetIntervals())-1
		if iv.GetToUs() == 0 && !mayBeOpen {
			return false
		}
		authors = append(authors, iv.GetUndeletedBy(), iv.GetDeletedBy())
	}
	for _, author := range authors {
		if len(author) > dsv.MaxImportedAuthor {
			return false
		}
	}
	_, knownExposure := metapb.Exposure_name[int32(in.GetExposure())]
	return knownExposure && len(in.GetIntervals()) > 0 && (destroyed || in.GetDestroyed() == nil)
}

// mayImport is the precondition of an import: it must add the next version, and all earlier ones must be imported.
func mayImport(s *opState) dsv.Code {
	in, row := s.op.GetOptions().GetImported(), s.secret.row
	switch {
	case LastPublicNumber(row) > 0 && !row.GetImporting() && !hasSyncMark(s.op):
		return dsv.CodeExists
	case in.GetVersion() != LastPublicNumber(row)+uint64(in.GetSkipped())+1:
		return dsv.CodeVersionMismatch
	}
	return ""
}

// clampToPast limits t to the log's clock T. The result is never 0, which stands for no time.
func (m *machine) clampToPast(t int64) int64 { return max(min(t, m.head.GetTUs()), 1) }

// importIntervals adjusts the intervals of an imported version so that they are in order, and after those of the
// previous version. An interval may become empty.
func (m *machine) importIntervals(row *metapb.SecretRow, intervals []*metapb.Interval) (list []*metapb.Interval) {
	if LastPublicNumber(row) == 0 {
		row.BoundaryUs = 0 // Purged versions do not count.
	}
	next := func(t int64) int64 {
		row.BoundaryUs = max(row.GetBoundaryUs(), m.clampToPast(t))
		return row.GetBoundaryUs()
	}
	for _, given := range intervals {
		iv := &metapb.Interval{FromUs: next(given.GetFromUs()), UndeletedBy: given.GetUndeletedBy()}
		if given.GetToUs() != 0 {
			iv.ToUs = next(given.GetToUs())
			iv.DeletedBy = given.GetDeletedBy()
		}
		list = append(list, iv)
	}
	return list
}

// importVersion adds an imported version, and those that it skips. No limit applies.
func (m *machine) importVersion(t *transaction, s *opState, i int, res *metapb.OpResult) error {
	in, row := s.op.GetOptions().GetImported(), s.secret.row
	intervals := m.importIntervals(row, in.GetIntervals())
	v := m.importedRow(t, i, intervals)
	if err := m.importExposure(in, v); err != nil {
		return err
	}
	began := intervals[0].GetFromUs()
	if row.GetLive() {
		if err := m.closeAt(s, nil, began, ""); err != nil {
			return err
		}
		s.clearLive()
	}
	skipped := &metapb.VersionRow{
		ShareSet:        dsv.ShareSet{Tx: t.Tx, Op: noShards}.Bytes(),
		Interval:        &metapb.Interval{FromUs: began, ToUs: began},
		Destroyed:       true,
		CommittedOffset: m.in.Offset,
		Imported:        v.GetImported(),
	}
	for range in.GetSkipped() {
		row.LastVersion++
		if err := m.put(versionKey(m.p, s.path, row.GetLastVersion()), nil, skipped); err != nil {
			return err
		}
	}
	row.LastVersion++
	for j := range v.GetEarlier() {
		if err := m.put(intervalKey(m.p, s.path, row.GetLastVersion(), j), nil, intervals[j]); err != nil {
			return err
		}
	}
	row.Importing = !in.GetLast()
	res.Version = row.GetLastVersion()
	if v.GetInterval().GetToUs() == 0 {
		s.makeLive(v, res)
	}
	return m.put(versionKey(m.p, s.path, row.GetLastVersion()), nil, v)
}

// importedRow returns the row of the version that operation i imports.
func (m *machine) importedRow(t *transaction, i int, intervals []*metapb.Interval) *metapb.VersionRow {
	op := t.Msg.GetOps()[i]
	in := op.GetOptions().GetImported()
	began := intervals[0].GetFromUs()
	v := m.newVersion(t, i)
	v.Imported = &metapb.Stamp{By: t.Msg.GetCaller(), AtUs: m.head.GetTUs()}
	v.Author = in.GetWritten().GetBy()
	v.RequestedAtUs = m.clampToPast(cmp.Or(in.GetWritten().GetAtUs(), in.GetIntervals()[0].GetFromUs()))
	v.Earlier = uint32(len(intervals) - 1)
	v.Interval = intervals[v.GetEarlier()]
	if expires := op.GetOptions().GetExpiresUs(); expires != 0 {
		v.ExpiresUs = max(expires, v.GetInterval().GetFromUs())
	}
	if d := in.GetDeleted(); d != nil {
		v.Deleted = &metapb.Stamp{By: d.GetBy(), AtUs: max(m.clampToPast(d.GetAtUs()), began)}
	}
	if d := in.GetDestroyed(); d != nil {
		v.Destruction = &metapb.Destruction{By: d.GetBy(), AtUs: max(m.clampToPast(d.GetAtUs()), began)}
	}
	if op.GetKind() == metapb.OpKind_IMPORT_DESTROYED {
		v.Destroyed = true
		v.Holders = nil
	}
	return v
}
