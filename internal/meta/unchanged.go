package meta

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// needsIfUnchanged reports whether the PREPARE is void below format.IfUnchanged.
func (p *Prepare) needsIfUnchanged() bool {
	return slices.ContainsFunc(p.Msg.GetOps(), hasIfUnchanged)
}

// needsIfUnchangedAny reports whether the PREPARE is void below format.IfUnchangedAny.
func (p *Prepare) needsIfUnchangedAny() bool {
	return slices.ContainsFunc(p.Msg.GetOps(), func(op *metapb.Op) bool {
		k := op.GetKind()
		return hasIfUnchanged(op) && k != metapb.OpKind_DELETE && k != metapb.OpKind_PURGE && !hasSyncMark(op)
	})
}

func hasIfUnchanged(op *metapb.Op) bool {
	return op.GetOptions() != nil && op.GetOptions().IfUnchangedSince != nil
}

// ifUnchangedHolds checks if_unchanged_since. Every change of a secret sets the offset in its row, which outlives a
// purge. An offset in an earlier log always fails, because this log may have begun with a snapshot that differs from
// what the caller has seen.
func (m *machine) ifUnchangedHolds(s *opState) bool {
	if !hasIfUnchanged(s.op) {
		return true
	}
	since := s.op.GetOptions().GetIfUnchangedSince()
	first := m.in.Offset / dsv.LogPlaces * dsv.LogPlaces
	earlierInThisLog := first <= since && since < m.in.Offset
	return earlierInThisLog && s.secret.row.GetChangedOffset() <= since
}
