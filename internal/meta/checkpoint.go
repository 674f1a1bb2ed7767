package meta

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store"
)

// A checkpoint lets the nodes delete old records. It is made in three steps. A member appends a MARK. Each member that
// has the partition's snapshot as of that MARK on its disk appends a CONFIRM with the snapshot's checksum. When enough
// of them agree, one writes the snapshot into the log in chunks. After the last chunk, nobody needs the records before
// the MARK.

// RowsSum is the SHA-256 of the rows in a chunk of a snapshot: each row's key and value, each preceded by its length in
// 4 bytes.
func RowsSum(chunk *metapb.Chunk) []byte {
	h := sha256.New()
	var size [4]byte
	for _, r := range chunk.GetRows() {
		for _, b := range [][]byte{r.GetKey(), r.GetValue()} {
			binary.BigEndian.PutUint32(size[:], uint32(len(b)))
			_, _ = h.Write(size[:])
			_, _ = h.Write(b)
		}
	}
	return h.Sum(nil)
}

// ChainSum returns the checksum of a chunk and of all chunks after it. rows is the chunk's RowsSum, and rest is the
// ChainSum of the next chunk, or nil for the last. So a reader who knows the first checksum can verify each chunk as it
// arrives.
func ChainSum(rows, rest []byte) []byte {
	sum := sha256.Sum256(append(bytes.Clone(rows), rest...))
	return sum[:]
}

// VerifyChunk reports whether a chunk has the checksum want. If so, it returns the checksum of the next chunk, or nil
// if this is the last.
func VerifyChunk(chunk *metapb.Chunk, want []byte) (rest []byte, ok bool) {
	if len(want) == 0 || !bytes.Equal(ChainSum(RowsSum(chunk), chunk.GetNextSum()), want) {
		return want, false
	}
	return chunk.GetNextSum(), true
}

// NewMark returns a member's MARK. after is the offset of the previous MARK, or -1 if there is none.
func NewMark(cluster string, p dsv.Partition, node dsv.NodeID, after int64, member ed25519.PrivateKey) *metapb.Mark {
	return &metapb.Mark{Node: string(node), After: after, Signature: proof.Sign(member, proof.Mark, cluster, offsetFields(p, after)...)}
}

// NewConfirm returns a member's CONFIRM of its snapshot as of the MARK at an offset.
func NewConfirm(cluster string, p dsv.Partition, node dsv.NodeID, offset int64, sum []byte, member ed25519.PrivateKey) *metapb.Confirm {
	return &metapb.Confirm{Node: string(node), MarkOffset: offset, Sum: sum, Signature: proof.Sign(member, proof.Confirm, cluster, append(offsetFields(p, offset), sum)...)}
}

func offsetFields(p dsv.Partition, offset int64) [][]byte {
	return [][]byte{binary.BigEndian.AppendUint16(nil, uint16(p)), binary.BigEndian.AppendUint64(nil, uint64(offset))}
}

// signedBy reports whether a node is a member and has signed these fields.
func (c Config) signedBy(node string, signature []byte, l proof.Label, fields [][]byte) bool {
	return proof.Verify(c.KeyOf(dsv.NodeID(node)), signature, l, c.ClusterID, fields...)
}

// Confirmed reports whether a member has signed a CONFIRM.
func (c Config) Confirmed(p dsv.Partition, r *metapb.Confirm) bool {
	return len(r.GetSum()) == sha256.Size && c.signedBy(r.GetNode(), r.GetSignature(), proof.Confirm, append(offsetFields(p, r.GetMarkOffset()), r.GetSum()))
}

// ReadCheckpoint returns the checkpoints of a partition, nil if there are none.
func ReadCheckpoint(tx store.Txn, p dsv.Partition) (*metapb.CheckpointRow, error) {
	row, b, err := get[metapb.CheckpointRow](tx, checkpointKey(p))
	if err != nil || b == nil {
		return nil, err
	}
	return row, nil
}

// mark applies a MARK. A MARK names the previous one, so if two nodes append one at the same time, only one succeeds.
func (m *machine) mark(c Config, r *metapb.Mark) error {
	row, old, err := get[metapb.CheckpointRow](m.tx, checkpointKey(m.p))
	if err != nil {
		return err
	}
	if old == nil {
		row.Mark, row.Complete = -1, -1
	}
	if r.GetAfter() != row.GetMark() {
		return m.void(VoidNumber)
	}
	if !c.signedBy(r.GetNode(), r.GetSignature(), proof.Mark, offsetFields(m.p, r.GetAfter())) {
		return m.void(VoidSignature)
	}
	row.Mark, row.ProgressOffset = m.in.Offset, m.in.Offset
	row.Confirmed, row.NextSum = nil, nil
	return m.put(checkpointKey(m.p), old, row)
}

// confirm applies a CONFIRM. At least k holders of the partition must agree, so that one of them is honest. At least
// n-k+1 must agree, so that any k holders include one with the snapshot on its disk. For a stopgap, k are enough.
func (m *machine) confirm(c Config, r *metapb.Confirm) error {
	row, old, err := get[metapb.CheckpointRow](m.tx, checkpointKey(m.p))
	if err != nil {
		return err
	}
	before := func(o *metapb.Confirmation) bool { return o.GetNode() == r.GetNode() }
	switch {
	case old == nil || r.GetMarkOffset() != row.GetMark() || slices.ContainsFunc(row.GetConfirmed(), before):
		return m.void(VoidNumber)
	case !c.Confirmed(m.p, r):
		return m.void(VoidSignature)
	case len(row.GetNextSum()) > 0 || row.GetCompleteEnd() > row.GetMark():
		return nil // enough holders have agreed already
	case !c.Holds(int(m.p), dsv.NodeID(r.GetNode())):
		return nil // not a holder: its CONFIRM counts only for a node that starts from this snapshot
	}
	row.Confirmed = append(row.Confirmed, &metapb.Confirmation{Node: r.GetNode(), Sum: r.GetSum()})
	row.ProgressOffset = m.in.Offset
	agree := lists.Count(row.GetConfirmed(), func(o *metapb.Confirmation) bool { return bytes.Equal(o.GetSum(), r.GetSum()) })
	if agree >= c.Q.K && (agree > c.Q.N-c.Q.K || c.stopgap(row)) {
		row.NextSum, row.Confirmed = r.GetSum(), nil
	}
	return m.put(checkpointKey(m.p), old, row)
}

// stopgap reports whether a checkpoint is made only because the members have changed. New members may need it to start
// from, while only k holders are left. It allows no more records to be deleted than the previous checkpoint did.
func (c Config) stopgap(row *metapb.CheckpointRow) bool {
	return c.Level.Has(format.Stopgap) && row.GetDue()
}

// applyChunk applies a chunk of a snapshot. Only the next chunk of the pending checkpoint has an effect. The chunks at
// the start of a rebuilt log have none here.
func (m *machine) applyChunk(c Config, chunk *metapb.Chunk) error {
	row, old, err := get[metapb.CheckpointRow](m.tx, checkpointKey(m.p))
	if err != nil || len(row.GetNextSum()) == 0 {
		return err
	}
	rest, ok := VerifyChunk(chunk, row.GetNextSum())
	if !ok {
		return nil
	}
	row.NextSum, row.ProgressOffset = rest, m.in.Offset
	if len(rest) == 0 {
		if c.stopgap(row) {
			row.ProgressOffset = 0 // so that the next checkpoint does not wait for this one
		} else {
			row.Complete = row.GetMark()
		}
		row.CompleteEnd, row.Due = m.in.Offset, false
	}
	return m.put(checkpointKey(m.p), old, row)
}

// renewCheckpoint has the members make another checkpoint, because the members or their keys have
// changed since the newest one.
func (m *machine) renewCheckpoint() error {
	row, old, err := get[metapb.CheckpointRow](m.tx, checkpointKey(m.p))
	if err != nil || old == nil {
		return err
	}
	row.Due, row.Confirmed, row.NextSum, row.ProgressOffset = true, nil, nil, 0
	return m.put(checkpointKey(m.p), old, row)
}
