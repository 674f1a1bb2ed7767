package audit

// A disk that is rolled back to a snapshot has a valid chain, which soon grows past its former end. Only the heads that
// the node has given to others reveal the loss. The node signs a head only for records that are on its disk, so neither
// a crash nor a power cut invalidates a head.

import (
	"bytes"
	"errors"
	"slices"

	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
)

// checkOwnHeads notes the periods for which this node's chain lacks records that it once signed a head for. The
// reported heads must have been received before the call. It must be called with sender.roundLock held.
func (l *Log) checkOwnHeads(cluster Cluster, reported []*auditpb.Head) {
	c := l.writer.chain.Load()
	name, opened := l.nameOf(c), c.Opened()
	for _, h := range reported {
		if NameOfHead(h) != name || bytes.Equal(h.Run, opened.Run[:]) || l.sender.checked[string(h.Signature)] {
			continue
		}
		if !SignedBy(h, l.cfg.Cluster, cluster.KeyOf(l.cfg.Node)) {
			continue
		}
		lacks, err := lacksHead(c, h)
		if err != nil {
			continue // The next round tries again.
		}
		l.sender.checked[string(h.Signature)] = true
		covers := func(p *auditpb.Period) bool { return p.From <= h.Time && h.Time < p.Until }
		if lacks && !slices.ContainsFunc(l.rolledBack.all(), covers) {
			l.cfg.Logger.Warn("the audit log lacks records that it once had, as after a return to a snapshot of the disk")
			l.rolledBack.add(gapAround(c, h.Time))
			signal(l.writer.dirty)
		}
	}
}

// lacksHead reports whether a chain ends before a head of an earlier run, or has a different record at its sequence
// number. Records that were dropped or damaged do not count, since queries report those anyway.
func lacksHead(c *chain.Chain, h *auditpb.Head) (lacks bool, err error) {
	if h.Sequence > c.Opened().Sequence {
		return true, nil
	}
	for _, s := range c.Segments() {
		if s.First <= h.Sequence && h.Sequence < s.Next() {
			err = c.Check(s, func(sequence uint64, hash chain.Hash) {
				lacks = lacks || sequence == h.Sequence && !bytes.Equal(hash[:], h.Hash)
			})
		}
	}
	if errors.Is(err, chain.ErrChanged) || errors.Is(err, chain.ErrDropped) {
		return lacks, nil
	}
	return lacks, err
}

// gapAround returns the period around a time of an earlier run, from the last record before that time to the first one
// after it. Records that cannot be read only make it longer.
func gapAround(c *chain.Chain, at int64) *auditpb.Period {
	opened := c.Opened()
	gap := &auditpb.Period{Until: opened.Time}
	if gap.Until <= at { // The clock has gone back too.
		gap.Until = at + Minute
	}
	narrow := func(time int64) {
		if time <= at {
			gap.From = max(gap.From, time)
		} else {
			gap.Until = min(gap.Until, time)
		}
	}
	earlier := func(sequence uint64, _ chain.Tags) bool { return sequence <= opened.Sequence }
	for _, s := range c.Segments() {
		switch {
		case s.Count == 0 || s.First > opened.Sequence:
		case s.Next()-1 <= opened.Sequence && (s.Newest <= at || s.Oldest > at):
			narrow(s.Oldest)
			narrow(s.Newest)
		default:
			_ = c.Read(s, earlier, func(_ uint64, record []byte) bool {
				time, _ := describe(record)
				narrow(time)
				return true
			})
		}
	}
	return gap
}
