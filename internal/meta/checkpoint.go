package meta

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/proof"
	"github.com/dsvault/dsv/internal/store"
)

// A checkpoint is the state of a partition as of a MARK, written into the log after it. Members
// that have this state on their disks confirm its sum. When enough of them agree, one writes the
// pieces. Once all are there, nobody needs the records before the MARK.

// RowsSum is the SHA-256 of the rows in a piece of a state: each row's key and value, each
// preceded by its length in 4 bytes.
func RowsSum(piece *metapb.State) []byte {
	h := sha256.New()
	var size [4]byte
	for _, r := range piece.GetRows() {
		for _, b := range [][]byte{r.GetKey(), r.GetValue()} {
			binary.BigEndian.PutUint32(size[:], uint32(len(b)))
			_, _ = h.Write(size[:])
			_, _ = h.Write(b)
		}
	}
	return h.Sum(nil)
}

// ChainSum is the sum of a piece with such rows, and of all pieces after it: rest is the sum of the next
// one, nil for the last. So whoever knows the sum of the first piece can judge each piece as it comes.
func ChainSum(rows, rest []byte) []byte {
	sum := sha256.Sum256(append(bytes.Clone(rows), rest...))
	return sum[:]
}

// NextPiece returns the sum of the piece after this one, nil if it is the last. ok is false if this is
// not the piece with the sum want.
func NextPiece(piece *metapb.State, want []byte) (rest []byte, ok bool) {
	if len(want) == 0 || !bytes.Equal(ChainSum(RowsSum(piece), piece.GetRest()), want) {
		return want, false
	}
	return piece.GetRest(), true
}

// NewMark returns the MARK of a member that follows the one at a place, -1 if it is the first.
func NewMark(cluster string, p dsv.Partition, node dsv.NodeID, after int64, member ed25519.PrivateKey) *metapb.Mark {
	return &metapb.Mark{Node: string(node), After: after, Signature: proof.Sign(member, proof.Mark, cluster, placeFields(p, after)...)}
}

// NewConfirm returns the CONFIRM of a member for its state as of the MARK at a place.
func NewConfirm(cluster string, p dsv.Partition, node dsv.NodeID, place int64, sum []byte, member ed25519.PrivateKey) *metapb.Confirm {
	return &metapb.Confirm{Node: string(node), Place: place, Sum: sum, Signature: proof.Sign(member, proof.Confirm, cluster, append(placeFields(p, place), sum)...)}
}

func placeFields(p dsv.Partition, place int64) [][]byte {
	return [][]byte{binary.BigEndian.AppendUint16(nil, uint16(p)), binary.BigEndian.AppendUint64(nil, uint64(place))}
}

// signedBy reports whether a node is a member and has signed these fields.
func (c Config) signedBy(node string, signature []byte, l proof.Label, fields [][]byte) bool {
	return proof.Verify(c.KeyOf(dsv.NodeID(node)), signature, l, c.ClusterID, fields...)
}

// Confirmed reports whether a member has signed a CONFIRM.
func (c Config) Confirmed(p dsv.Partition, r *metapb.Confirm) bool {
	return len(r.GetSum()) == sha256.Size && c.signedBy(r.GetNode(), r.GetSignature(), proof.Confirm, append(placeFields(p, r.GetPlace()), r.GetSum()))
}

// ReadCheckpoint returns the checkpoints of a partition, nil if there are none.
func ReadCheckpoint(tx store.Txn, p dsv.Partition) (*metapb.CheckpointRow, error) {
	row, b, err := get[metapb.CheckpointRow](tx, checkpointKey(p))
	if err != nil || b == nil {
		return nil, err
	}
	return row, nil
}

// mark applies a MARK. It names the one before, so of two nodes that ask at the same time one succeeds.
func (m *machine) mark(c Config, r *metapb.Mark) error {
	row, old, err := get[metapb.CheckpointRow](m.tx, checkpointKey(m.p))
	if err != nil {
		return err
	}
	if old == nil {
		row.Mark, row.Whole = -1, -1
	}
	if r.GetAfter() != row.GetMark() {
		return m.void(VoidNumber)
	}
	if !c.signedBy(r.GetNode(), r.GetSignature(), proof.Mark, placeFields(m.p, r.GetAfter())) {
		return m.void(VoidSignature)
	}
	row.Mark, row.Moved = m.in.Offset, m.in.Offset
	row.Confirmed, row.Want = nil, nil
	return m.put(checkpointKey(m.p), old, row)
}

// confirm applies a CONFIRM. At least k owners of the partition must agree, so that one is honest,
// and at least n-k+1, so that any k owners include one with the state on its disk. For a stopgap k are enough.
func (m *machine) confirm(c Config, r *metapb.Confirm) error {
	row, old, err := get[metapb.CheckpointRow](m.tx, checkpointKey(m.p))
	if err != nil {
		return err
	}
	before := func(o *metapb.Confirmation) bool { return o.GetNode() == r.GetNode() }
	switch {
	case old == nil || r.GetPlace() != row.GetMark() || slices.ContainsFunc(row.GetConfirmed(), before):
		return m.void(VoidNumber)
	case !c.Confirmed(m.p, r):
		return m.void(VoidSignature)
	case len(row.GetWant()) > 0 || row.GetWholeEnd() > row.GetMark():
		return nil // it comes late
	case !c.Owns(int(m.p), dsv.NodeID(r.GetNode())):
		return nil // not an owner: it counts only for a node that starts from this state
	}
	row.Confirmed = append(row.Confirmed, &metapb.Confirmation{Node: r.GetNode(), Sum: r.GetSum()})
	row.Moved = m.in.Offset
	agree := lists.Count(row.GetConfirmed(), func(o *metapb.Confirmation) bool { return bytes.Equal(o.GetSum(), r.GetSum()) })
	if agree >= c.Q.K && (agree > c.Q.N-c.Q.K || c.stopgap(row)) {
		row.Want, row.Confirmed = r.GetSum(), nil
	}
	return m.put(checkpointKey(m.p), old, row)
}

// stopgap reports whether a checkpoint is made only because the members have changed. New members may need it
// to begin, while no more than k owners are left. It lets nobody delete more records than the one before it.
func (c Config) stopgap(row *metapb.CheckpointRow) bool {
	return c.Level >= stopgapLevel && row.GetDue()
}

// state applies a piece of a state. Only the next piece of the checkpoint has an effect; the
// pieces at the start of a log made anew have none here.
func (m *machine) state(c Config, piece *metapb.State) error {
	row, old, err := get[metapb.CheckpointRow](m.tx, checkpointKey(m.p))
	if err != nil || len(row.GetWant()) == 0 {
		return err
	}
	rest, ok := NextPiece(piece, row.GetWant())
	if !ok {
		return nil
	}
	row.Want, row.Moved = rest, m.in.Offset
	if len(rest) == 0 {
		if c.stopgap(row) {
			row.Moved = 0 // so that the next checkpoint does not wait for this one
		} else {
			row.Whole = row.GetMark()
		}
		row.WholeEnd, row.Due = m.in.Offset, false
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
	row.Due, row.Confirmed, row.Want, row.Moved = true, nil, nil, 0
	return m.put(checkpointKey(m.p), old, row)
}
