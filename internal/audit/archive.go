package audit

// A backup has an archive of every chain on the node's disk: the keys and hashes of the closed segments, and all of the
// open ones. The closed segments are stored apart, still encrypted, so that each is taken only once.
//
// A restored node keeps these chains as copies, and begins a new one. So no chain is continued twice, and queries name
// the time between the backup and the restore as a gap.

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// SegmentID names a closed segment. It is the hash of the chain after the segment's last record.
type SegmentID = [sha256.Size]byte

// storedChains returns the node's own chain, and then its copies.
func (l *Log) storedChains() []*storedChain {
	c := l.writer.chain.Load()
	own := &storedChain{name: l.nameOf(c), chain: c, bounds: l.periodsAsBounds()}
	if o := l.origin.Load(); o != nil && o.name == own.name {
		own.bounds.First = o.first
	}
	return append([]*storedChain{own}, l.copies.all()...)
}

// Archive returns what a backup must keep secret of the audit log, and the closed segments that belong to it. It leaves
// out what cannot be read, which queries of a restored log then report as a gap.
func (l *Log) Archive(ctx context.Context) (archive []byte, closed []SegmentID) {
	if l == nil || l.writer.chain.Load() == nil {
		return nil, nil
	}
	a := &auditpb.Archive{ExpiredUntil: l.expiredUntil.Load()}
	a.Heads, _ = l.storeHeads(ctx, nil, false) // Without them, only the backup's signature vouches for the records.
	counts, isCounted := l.pendingCounts(ctx)
	a.Counts = counts
	if l.writer.err() == nil {
		l.writer.awaitSync()
	}
	for i, h := range l.storedChains() {
		archived := &auditpb.ArchivedChain{Name: h.name.Message(), Bounds: proto.CloneOf(h.bounds)}
		archived.Bounds.Restored = true
		if i == 0 {
			archived.Bounds.LongFolds = l.folds.longPeriod()
			archived.Bounds.CountsRestored = isCounted
		}
		durable := h.chain.Durable()
		for _, s := range h.chain.Segments() {
			if s.Count == 0 || s.First > durable.Sequence {
				continue
			}
			part := s.Outline()
			if s.IsClosed() && s.Next()-1 <= durable.Sequence {
				closed = append(closed, part.Hash)
			} else if part, _ = h.chain.PartOf(s, durable); len(part.Frames) == 0 {
				continue
			}
			archived.Segments = append(archived.Segments, partMessage(part))
		}
		a.Chains = append(a.Chains, archived)
	}
	return wire.Marshal(a), closed
}

// pendingCounts returns the counts of all open folds. ok is false if ctx has ended first.
func (l *Log) pendingCounts(ctx context.Context) (counts []*auditpb.Record, ok bool) {
	select {
	case l.flushLock <- struct{}{}:
		defer func() { <-l.flushLock }()
		return l.folds.pending(anyWindow), true
	case <-ctx.Done():
		return nil, false
	}
}

func partMessage(p chain.Part) *auditpb.Part {
	return &auditpb.Part{Front: p.Front, Key: p.Key, First: p.First, Frames: p.Frames, Hash: p.Hash[:]}
}

// Segments calls each with those of the wanted closed segments that the node still has intact. Only the Archive has
// their keys.
func (l *Log) Segments(wanted []SegmentID, each func(id SegmentID, content []byte) error) error {
	if l == nil || l.writer.chain.Load() == nil {
		return errNoChain
	}
	isWanted := map[SegmentID]bool{}
	for _, id := range wanted {
		isWanted[id] = true
	}
	for _, h := range l.storedChains() {
		for _, s := range h.chain.Segments() {
			if s.Count == 0 || !s.IsClosed() || !isWanted[s.Hash] {
				continue
			}
			part, err := h.chain.PartOf(s, h.chain.Durable())
			if err != nil { // It has expired, or the daily check reports it.
				continue
			}
			if err := each(s.Hash, wire.Marshal(&auditpb.Part{Front: part.Front, Frames: part.Frames})); err != nil {
				return err
			}
		}
	}
	return nil
}

// Restore adds an archive to the log. segment returns what Segments has given, or nil if that is lost. It is asked in
// the order that Archive has returned. After a crash, Restore can be repeated.
func (l *Log) Restore(ctx context.Context, archive []byte, segment func(SegmentID) []byte) error {
	a := new(auditpb.Archive)
	if err := wire.Unmarshal(archive, a, 0); err != nil {
		return err
	}
	if err := l.writer.err(); err != nil {
		return err
	}
	l.saveKeep(a.ExpiredUntil)
	var errs []error
	for _, c := range a.Chains {
		if err := l.restoreChain(ctx, c, segment); err != nil {
			errs = append(errs, fmt.Errorf("records of %s: %w", c.Name.GetNode(), err))
		}
	}
	for _, h := range a.Heads {
		h.Restored = true
	}
	_, err := l.storeHeads(ctx, a.Heads, true)
	return errors.Join(append(errs, err, l.restoreCounts(a.Counts))...)
}

func (l *Log) restoreChain(ctx context.Context, c *auditpb.ArchivedChain, segment func(SegmentID) []byte) error {
	name := NameOf(c.Name)
	if !name.Valid() {
		return chain.ErrMalformed
	}
	if name == l.ownName() { // The node still has its disk.
		return nil
	}
	unlock, err := l.copies.fileLock.Lock(ctx, "")
	if err != nil {
		return err
	}
	defer unlock()
	var lost int
	for _, p := range c.Segments {
		part := &auditpb.Part{Bounds: c.Bounds, Key: p.Key, First: p.First, Hash: p.Hash, Front: p.Front, Frames: p.Frames}
		if len(p.Frames) == 0 && len(p.Hash) == sha256.Size {
			apart := new(auditpb.Part)
			_ = wire.Unmarshal(segment(SegmentID(p.Hash)), apart, 0) // The key and the hash verify it.
			part.Front = apart.Front
			part.Frames = apart.Frames
		}
		if len(part.Frames) == 0 {
			lost++
			continue
		}
		switch err := l.extendCopy(name, part); {
		case err == nil, errors.Is(err, chain.ErrNotContiguous): // An earlier attempt has restored it.
		case errors.Is(err, chain.ErrMalformed), errors.Is(err, chain.ErrDiverged):
			lost++
		default:
			return err
		}
	}
	if lost > 0 {
		return fmt.Errorf("%d of %d segments are missing or damaged", lost, len(c.Segments))
	}
	return nil
}

// restoreCounts appends counts to the new chain. There they stand for themselves, since their first records are in
// another.
func (l *Log) restoreCounts(counts []*auditpb.Record) error {
	for _, r := range counts {
		r.Repeats = 0
	}
	last, err := l.appendAll(counts)
	if err != nil {
		return err
	}
	return l.writer.awaitDurable(last)
}
