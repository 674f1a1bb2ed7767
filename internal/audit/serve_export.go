package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
)

// export finds the records after a bookmark. It leaves out those that a power cut could still undo, since others would
// then get their sequence numbers.
func (a *responder) export(q *auditpb.Export) error {
	if a.durable.Sequence == 0 {
		return errNoChain
	}
	limit := int(min(max(q.Limit, 1), dsv.MaxList))
	sel := newSelector(q.Filter, a.scope)
	passed := a.resumeAfter(q.After)
	take := func(r *auditpb.Record) bool {
		if sel.matches(r) {
			a.add(r)
		}
		return len(a.Records) < limit
	}

	for i := range a.segments {
		s := &a.segments[i]
		last := min(s.Next()-1, a.durable.Sequence)
		if last <= passed {
			continue
		}
		if s.First > passed+1 {
			a.report(dsv.AuditLost, s.Since, fmt.Sprintf("records %d to %d are gone", passed+1, s.First-1))
		}
		if sel.overlaps(s) {
			mayMatch := sel.within(s)
			wanted := func(sequence uint64, t chain.Tags) bool {
				return passed < sequence && sequence <= a.durable.Sequence && mayMatch(sequence, t)
			}
			if err := a.reportGap(s, a.read(s, wanted, take)); err != nil {
				return err
			}
		}
		if len(a.Records) == limit {
			passed = a.Records[limit-1].Sequence
			break
		}
		passed = last
		if a.outOfTime() {
			break
		}
	}
	a.More = passed < a.durable.Sequence
	a.Bookmark = &auditpb.Bookmark{Chain: a.Chain, Sequence: passed, Time: a.timeOf(passed)}
	return nil
}

// reportGap adds an error to the response if it means that records are lost for good. It returns any other error, so
// that the export tries again.
func (a *responder) reportGap(s *chain.Segment, err error) error {
	switch {
	case errors.Is(err, chain.ErrChanged):
		a.report(dsv.AuditChanged, s.Newest, err.Error())
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, chain.ErrDropped):
		a.report(dsv.AuditLost, s.Newest, fmt.Sprintf("records %d to %d are gone", s.First, s.Next()-1))
	default:
		return err
	}
	return nil
}

// resumeAfter returns the sequence number after which an export goes on.
func (a *responder) resumeAfter(b *auditpb.Bookmark) uint64 {
	switch {
	case b == nil:
		return a.segments[0].First - 1
	case !bytes.Equal(b.Chain, a.Chain):
		a.report(dsv.AuditEnded, b.Time, "its chain has ended, and a new one begins")
		return 0
	}
	found := a.timeOf(b.Sequence)
	replaced := found != 0 && b.Time != 0 && found != b.Time
	if b.Sequence <= a.durable.Sequence && !replaced {
		return b.Sequence
	}
	a.report(dsv.AuditChanged, b.Time, "its chain was set back, as when an old copy of a disk is restored")
	return a.firstAfter(b.Time) - 1
}

// timeOf returns the time of a record, or 0 if it cannot be read.
func (a *responder) timeOf(sequence uint64) (time int64) {
	for i := range a.segments {
		if s := &a.segments[i]; s.First <= sequence && sequence < s.Next() {
			_ = a.read(s, func(n uint64, _ chain.Tags) bool { return n == sequence }, func(r *auditpb.Record) bool {
				time = r.Time
				return false
			})
		}
	}
	return time
}

// firstAfter returns the sequence number of the first durable record that is newer than a time, or of the next one.
func (a *responder) firstAfter(time int64) uint64 {
	first := a.durable.Sequence + 1
	for i := range a.segments {
		if s := &a.segments[i]; s.Newest > time && s.First < first {
			_ = a.read(s, func(n uint64, _ chain.Tags) bool { return n < first }, func(r *auditpb.Record) bool {
				if r.Time > time {
					first = r.Sequence
				}
				return true
			})
		}
	}
	return first
}
