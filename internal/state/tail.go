package state

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// A node keeps the newest records of each partition: its tail. If the log is lost, the nodes have stopped at
// different places. A tail then proves a state, since it leads there from the state of a node that is behind.

const (
	// ringBytes is the size of one ring. A tail has a ring for each size of records from 1 KiB to maxInTail, by powers of two.
	// So it has the last 2,048 writes of one secret or more, and a large record takes no small one's place.
	ringBytes = 4 << 20
	// maxInTail is the size of the largest record in a tail. A larger one might not fit one transaction
	// of the store beside its effects, and every node would stop there.
	maxInTail = 256 << 10
	// maxSkew is how far the times in a tail may be ahead of this machine's clock, and how far they may step back in all.
	// Nobody has signed them, and the clocks of the log follow them.
	maxSkew = 10 * time.Minute
)

func tailPrefix(p dsv.Partition) []byte { return PartKey('y', p) }

// KeepInTail stores a record in the place of an older one. A void record needs no body to have the same effect.
func KeepInTail(tx store.Txn, rec commitlog.Record, void bool) error {
	row := binary.BigEndian.AppendUint64(make([]byte, 0, 16+len(rec.Body)), uint64(rec.Offset))
	row = binary.BigEndian.AppendUint64(row, uint64(rec.AppendTime))
	if !void {
		row = append(row, rec.Body...)
	}
	if len(row) >= maxInTail {
		return nil
	}
	ring := max(bits.Len(uint(len(row))), 10)
	return tx.Put(binary.BigEndian.AppendUint16(append(tailPrefix(rec.Partition), byte(ring)), uint16(rec.Offset%(ringBytes>>ring))), row)
}

// EachTailChunk calls each with every piece of a partition's tail.
func EachTailChunk(tx store.Txn, p dsv.Partition, each func(*metapb.State) error) error {
	return eachPiece(tx, [][]byte{tailPrefix(p)}, each)
}

// Tail has the records of a tail, by place. The zero Tail is ready.
type Tail struct {
	rows  map[int64][]byte
	bytes int
}

// Add takes a piece from EachOfTail. It fails if it gets more than a node can have.
func (t *Tail) Add(piece *metapb.State) error {
	if t.rows == nil {
		t.rows = map[int64][]byte{}
	}
	for _, r := range piece.GetRows() {
		v := r.GetValue()
		if t.bytes += max(len(v), 1<<9); len(v) < 16 || t.bytes > 9*ringBytes {
			return ErrRow
		}
		t.rows[int64(binary.BigEndian.Uint64(v))] = v[8:]
	}
	return nil
}

// Between returns the records that a node which follows a log, and is at the place from, has to apply to reach the
// place to. It returns nil if one is missing.
func (t *Tail) Between(p dsv.Partition, log int, from, to int64) (records []meta.Input) {
	for at := max(from, int64(log)*dsv.LogPlaces); at < to; at++ {
		row := t.rows[at]
		if row == nil {
			return nil
		}
		records = append(records, meta.Input{Partition: p, Offset: at, AppendTime: int64(binary.BigEndian.Uint64(row)), Record: meta.Decode(row[8:])})
	}
	return records
}

// Replay applies records to the state in a store, with all the checks that a node makes. Both may come from a liar.
func Replay(ctx context.Context, st store.Store, records []meta.Input) (err error) {
	defer func() {
		if fault := recover(); fault != nil { // the machine trusts its rows
			err = fmt.Errorf("%w: %v", meta.ErrCorrupt, fault)
		}
	}()
	var back int64
	for _, in := range records {
		if err := store.Transact(ctx, st, store.ReadWrite, store.Txn.CommitNoSync, func(tx store.Txn) error {
			conf, _, err := meta.ReadConfig(tx, in.Partition)
			head, err2 := meta.ReadHead(tx, in.Partition)
			switch back += max(0, head.At-meta.AppendTime(in.AppendTime)); {
			case err != nil || err2 != nil:
				return errors.Join(err, err2)
			case conf.Closed && int64(conf.Generation) == in.Offset/dsv.LogPlaces:
				return ErrEnded
			case in.AppendTime > time.Now().Add(maxSkew).UnixMicro() || back > maxSkew.Microseconds():
				return errors.New("the times of the records cannot be true")
			}
			run := meta.NewRun(tx)
			_, err = run.Apply(in)
			return errors.Join(err, run.Flush())
		}); err != nil {
			return err
		}
	}
	return nil
}

// CatchUp applies the CONFIGs that the state in a store has missed, because a new log lost them before they were
// read. No later log could bring them: the CONFIG that begins a log counts only there. configs are all that have counted.
func CatchUp(ctx context.Context, st store.Store, p dsv.Partition, configs []*metapb.Config) error {
	return store.Transact(ctx, st, store.ReadWrite, store.Txn.CommitNoSync, func(tx store.Txn) error {
		now, _, err := meta.ReadConfig(tx, p)
		head, err2 := meta.ReadHead(tx, p)
		if err = errors.Join(err, err2); err != nil {
			return err
		}
		run, sum := meta.NewRun(tx), control.Digest{}
		for _, pb := range configs {
			next, void := meta.Accept(now, pb)
			if void != "" {
				continue
			}
			if next.Places != nil && !slices.EqualFunc(next.MemberKeys, now.MemberKeys, slices.Equal) {
				return errors.New("the first log after a restore is lost, which had revoked the old tokens: restore again")
			}
			now, head.Offset = next, max(head.Offset+1, int64(next.Generation)*dsv.LogPlaces)
			if p == commitlog.Control {
				err = control.KeepConfig(tx, head.Offset, pb, &sum, &control.Effect{})
			} else {
				_, err = run.Apply(meta.Input{Partition: p, Offset: head.Offset, AppendTime: head.At, Record: &metapb.Record{Body: &metapb.Record_Config{Config: pb}}})
			}
			if err != nil {
				return err
			}
		}
		if p == commitlog.Control {
			return sum.Store(tx)
		}
		return run.Flush()
	})
}

// ErrEnded refuses a record after the end of a closed log: nobody would read it.
var ErrEnded = errors.New("replica: the log is closed")
