package audit

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
)

// check verifies the chain against its files. It reports the hashes that it computes, without being told which ones the
// caller expects.
func (a *responder) check(q *auditpb.Check) {
	if oldest := &a.segments[0]; q.From == 0 && a.log.droppedEarly(oldest) {
		a.report(dsv.AuditLost, oldest.Since, fmt.Sprintf("records up to %d are gone before their time", oldest.First-1))
	}
	at := slices.Compact(slices.Sorted(slices.Values(q.At)))
	addHead := func(sequence uint64, hash chain.Hash) {
		for ; len(at) > 0 && at[0] <= sequence; at = at[1:] {
			if at[0] == sequence {
				a.Heads = append(a.Heads, &auditpb.Head{Sequence: sequence, Hash: slices.Clone(hash[:])})
			}
		}
	}
	for i := range a.segments {
		s := &a.segments[i]
		if s.First < q.From {
			continue
		}
		if s.First > q.From && a.outOfTime() {
			a.Resume = s.First
			return
		}
		if i > 0 {
			a.checkLink(&a.segments[i-1], s)
		}
		err := a.chain.Check(*s, func(sequence uint64, hash chain.Hash) {
			a.Checked++
			addHead(sequence, hash)
		})
		if !errors.Is(err, chain.ErrDropped) && a.reportGap(s, err) != nil {
			a.report(dsv.AuditLost, s.Newest, fmt.Sprintf("records from %d on cannot be read: %v", s.First, err))
		}
	}
}

func (a *responder) checkLink(before, s *chain.Segment) {
	switch {
	case s.First > before.Next():
		a.report(dsv.AuditLost, s.Since, fmt.Sprintf("records %d to %d are gone", before.Next(), s.First-1))
	case !s.Follows(before):
		a.report(dsv.AuditChanged, s.Since, fmt.Sprintf("record %d does not continue the records before it", s.First))
	}
}
