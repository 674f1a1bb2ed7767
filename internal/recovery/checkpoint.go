package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// lacking returns the partitions whose next record for a store is not in the log any more, each with
// what the log has of it now.
func lacking(ctx context.Context, st store.Store, cfg commitlog.Config) (map[dsv.Partition]commitlog.Span, error) {
	asking, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	l, err := commitlog.Open(asking, cfg)
	if err != nil {
		return nil, err
	}
	defer func() { _ = l.Close() }()
	spans, err := l.Spans(asking, l.Partitions()[:cfg.Partitions]...)
	if err != nil {
		return nil, err
	}
	lacks := map[dsv.Partition]commitlog.Span{}
	return lacks, store.View(ctx, st, func(tx store.Txn) error {
		for p := range dsv.Partition(cfg.Partitions) {
			if next, err := nextIn(l, tx, p); err != nil {
				return err
			} else if next < spans[p].Begin {
				lacks[p] = spans[p]
			}
		}
		return nil
	})
}

// nextIn is the place of the next record for a store.
func nextIn(l *commitlog.Log, tx store.Txn, p dsv.Partition) (int64, error) {
	h, err := meta.ReadHead(tx, p)
	return max(h.Offset+1, l.First()), err
}

// searchFor bounds the search for a state from its last progress on; members may be writing one.
const searchFor = time.Minute

// ErrNoState means that records of the log were deleted, and nothing stands in their place.
var ErrNoState = errors.New("a state is missing")

// Behind reports whether the log has a state in the place of records that a store lacks. It fails with
// ErrNoState if the store cannot follow that log.
func Behind(ctx context.Context, st store.Store, cfg commitlog.Config) (bool, error) {
	lacks, err := lacking(ctx, st, cfg)
	if err != nil || len(lacks) == 0 {
		return false, err
	}
	t := taking{ctx: ctx, st: st, want: map[dsv.Partition][]byte{}, ends: map[dsv.Partition]int64{}}
	if err := store.View(ctx, st, func(tx store.Txn) (err error) { _, t.known, err = configs(tx); return err }); err != nil {
		return false, err
	}
	c, err := readControl(ctx, cfg, t.known)
	if err == nil {
		err = t.checkpoints(cfg, c.now, lacks)
	}
	return err == nil, err
}

// checkpoints finds a state for each partition in lacks that is whole in the log, that k members have
// confirmed, and after which the log has all records. So no member alone can have made it up, and
// none can bring an old one back.
func (t *taking) checkpoints(cfg commitlog.Config, conf meta.Config, lacks map[dsv.Partition]commitlog.Span) error {
	if len(lacks) == 0 {
		return nil
	}
	if conf.Epoch == 0 { // keys that were replaced would confirm a state
		return fmt.Errorf("%w: the control topic has lost its first records: run dsvctl log rebuild --close", ErrNoState)
	}
	if conf.Epoch < t.known.Epoch { // a command that closes the log was interrupted
		conf = t.known
	}
	ctx, cancel := context.WithCancel(t.ctx)
	defer cancel()
	idle := time.AfterFunc(searchFor, cancel)
	defer idle.Stop()
	l, err := commitlog.Open(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()
	there := maps.Clone(lacks)                                           // to read that far counts as progress
	agree := map[string]map[string]bool{}                                // members, by what they confirm
	next := map[dsv.Partition][]byte{}                                   // sum of the next piece of the state that is read
	changes := map[dsv.Partition]*meta.Diff{}                            // those that it has
	compare := t.known.Epoch > 0 && t.known.Generation == cfg.Generation // a new store has none, and a new log may have given some up
	err = Read(ctx, l, 2*searchFor, func(rec commitlog.Record, m *metapb.Record) (bool, error) {
		p := rec.Partition
		if rec.Offset < there[p].End {
			idle.Reset(searchFor)
		}
		span, ok := lacks[p]
		if !ok {
			return false, nil
		}
		if r := m.GetConfirm(); r != nil && r.GetPlace() >= span.Begin && conf.Confirmed(p, r) {
			what := fmt.Sprintf("%d %d %x", p, r.GetPlace(), r.GetSum())
			if agree[what] == nil {
				agree[what] = map[string]bool{}
			}
			if !agree[what][r.GetNode()] && len(agree[what]) == conf.Q.K-1 {
				t.want[p], next[p], lacks[p], changes[p] = r.GetSum(), r.GetSum(), commitlog.Span{Begin: r.GetPlace()}, new(meta.Diff) // a late CONFIRM of an older MARK must not replace it
			}
			agree[what][r.GetNode()] = true
		}
		rest, ok := meta.NextPiece(m.GetState(), next[p])
		if !ok {
			return false, nil
		}
		idle.Reset(searchFor)
		if compare {
			changes[p].Base(m.GetState())
		}
		if next[p] = rest; len(rest) > 0 {
			return false, nil
		}
		if compare {
			if err := store.View(ctx, t.st, func(tx store.Txn) error { return keepsChanges(tx, p, changes[p]) }); err != nil {
				return false, err
			}
		}
		t.ends[p], changes[p] = rec.Offset, nil
		delete(lacks, p)
		return len(lacks) == 0, nil
	})
	if ctx.Err() != nil && t.ctx.Err() == nil {
		for p, span := range lacks {
			if next[p] != nil {
				return fmt.Errorf("%w: the state of partition %d at place %d, which %d members have confirmed, is not whole yet", ErrNoState, p, span.Begin, conf.Q.K)
			}
			return fmt.Errorf("%w: partition %d of the log begins at place %d, and there is no state in it yet that %d members have confirmed. "+
				"Members that run write one within minutes. If too few are left for that, run dsvctl log rebuild --close --newest", ErrNoState, p, span.Begin, conf.Q.K)
		}
	}
	return err
}

// keepsChanges refuses a state that lacks a change which the store has. No record takes one back. But k owners
// confirm whatever the brokers have shown them, and these can leave records out or put them in another order.
func keepsChanges(tx store.Txn, p dsv.Partition, state *meta.Diff) error {
	return store.Scan(tx, meta.Prefix(p), func(r store.Row) error {
		if state.Lacks(&metapb.State{Rows: []*metapb.Row{{Key: r.Key, Value: r.Value}}}) != nil {
			return fmt.Errorf("%w: the one that the log has of partition %d lacks changes which this node has: run dsvctl log rebuild --close", ErrNoState, p)
		}
		return nil
	})
}
