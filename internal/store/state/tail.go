package state

import (
	"encoding/binary"
	"math/bits"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// A node keeps the newest log records of each partition: its tail. If the log is lost, the nodes have stopped at
// different offsets. A tail can then verify a snapshot: replaying it on the snapshot of a node that is behind must give
// the same result.
//
// A tail has one ring buffer for each size of records from 1 KiB to maxInTail, by powers of two. So a large record
// never evicts a small one, and the tail has at least the last 2,048 COMMITs of single secrets. GROUPs are larger, so
// it has only about the last 64 full ones.

const (
	// ringBytes is the size of one ring.
	ringBytes = 4 << 20
	// smallestRing is the binary logarithm of the size of the smallest slots, and rings is how many sizes there are.
	smallestRing = 10
	rings        = 9
	// maxInTail bounds the size of a row in a tail. A larger one might not fit one store transaction beside the
	// effects of its record, and every node would stop there.
	maxInTail = 256 << 10
	// tailHeader is the size of the offset and the append time, with which a row begins.
	tailHeader = 16
)

// KeepInTail stores a log record in the tail, overwriting an older one. A void record is stored without its body, which
// replays with the same effect.
func KeepInTail(tx store.Txn, rec commitlog.Record, void bool) error {
	row := make([]byte, 0, tailHeader+len(rec.Body))
	row = binary.BigEndian.AppendUint64(row, uint64(rec.Offset))
	row = binary.BigEndian.AppendUint64(row, uint64(rec.AppendTime))
	if !void {
		row = append(row, rec.Body...)
	}
	if len(row) >= maxInTail {
		return nil
	}
	ring := max(bits.Len(uint(len(row))), smallestRing)
	slot := uint16(rec.Offset % (ringBytes >> ring))
	key := append(partitionKey(tailRows, rec.Partition), byte(ring))
	return tx.Put(binary.BigEndian.AppendUint16(key, slot), row)
}

// EachTailChunk calls each with every chunk of a partition's tail.
func EachTailChunk(tx store.Txn, p dsv.Partition, each func(*metapb.Chunk) error) error {
	return cutChunks(tx, [][]byte{partitionKey(tailRows, p)}, each)
}

// Tail holds the records of another node's tail in memory. The zero Tail is empty and ready to use.
type Tail struct {
	rows  map[int64][]byte // the append time and the body, by offset
	bytes int
}

// Add processes a chunk from EachTailChunk. It returns ErrRow if the chunks have more than a real tail can have.
func (t *Tail) Add(chunk *metapb.Chunk) error {
	if t.rows == nil {
		t.rows = map[int64][]byte{}
	}
	for _, r := range chunk.GetRows() {
		row := r.GetValue()
		t.bytes += max(len(row), 1<<(smallestRing-1))
		if len(row) < tailHeader || t.bytes > rings*ringBytes {
			return ErrRow
		}
		t.rows[int64(binary.BigEndian.Uint64(row))] = row[8:]
	}
	return nil
}

// Between returns the records of a generation of the log with the offsets in [from, to). It returns nil if one of them
// is missing.
func (t *Tail) Between(p dsv.Partition, generation int, from, to int64) []meta.Input {
	var records []meta.Input
	for offset := max(from, int64(generation)*dsv.LogPlaces); offset < to; offset++ {
		row := t.rows[offset]
		if row == nil {
			return nil
		}
		records = append(records, meta.Input{
			Partition:  p,
			Offset:     offset,
			AppendTime: int64(binary.BigEndian.Uint64(row)),
			Record:     meta.Decode(row[8:]),
		})
	}
	return records
}
