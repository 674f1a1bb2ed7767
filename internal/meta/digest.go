package meta

import (
	"crypto/sha256"
	"encoding/binary"
	"math/bits"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// digest is a 256 bit number, its lowest 64 bits first.
type digest [4]uint64

func digestFrom(b []byte) (d digest) {
	for i := range d {
		d[i] = binary.LittleEndian.Uint64(b[8*i:])
	}
	return d
}

func (d digest) bytes() (b [32]byte) {
	for i, w := range d {
		binary.LittleEndian.PutUint64(b[8*i:], w)
	}
	return b
}

func (d *digest) add(o digest) {
	var carry uint64
	for i := range d {
		d[i], carry = bits.Add64(d[i], o[i], carry)
	}
}

func (d *digest) sub(o digest) {
	var borrow uint64
	for i := range d {
		d[i], borrow = bits.Sub64(d[i], o[i], borrow)
	}
}

// hashRow returns what one row adds to the digest: the hash of its key's length, its key and its value.
func hashRow(key, value []byte) digest {
	row := make([]byte, 0, 512) // Most rows fit, and need no allocation.
	row = binary.BigEndian.AppendUint16(row, uint16(len(key)))
	row = append(row, key...)
	sum := sha256.Sum256(append(row, value...))
	return digestFrom(sum[:])
}

// headDigest returns what the head adds to the digest: the hash of its fields but the
// digest itself, 8 bytes big endian each, in order of field number.
func headDigest(p dsv.Partition, h *metapb.HeadRow) digest {
	var configured int64
	if h.GetConfigured() {
		configured = 1
	}
	fields := make([]byte, 0, 9*8)
	for _, v := range [...]int64{h.GetOffset(), h.GetTUs(), h.GetEUs(), h.GetLastAppendUs(),
		int64(h.GetApplied()), int64(h.GetVoid()), configured, h.GetClearedUs(), h.GetHoldersOffset()} {
		fields = binary.BigEndian.AppendUint64(fields, uint64(v))
	}
	return hashRow(headKey(p), fields)
}

// DigestOf computes the state digest of a partition from all its rows. It must equal
// the digest of the Head.
func DigestOf(tx store.Txn, p dsv.Partition) ([32]byte, error) {
	m := machine{tx: tx, p: p}
	found, err := m.loadHead()
	if err != nil || !found {
		return [32]byte{}, err
	}
	sum := headDigest(p, m.head)
	head := string(headKey(p))
	err = store.Scan(tx, Prefix(p), func(it store.Row) error {
		if string(it.Key) != head {
			sum.add(hashRow(it.Key, it.Value))
		}
		return nil
	})
	return sum.bytes(), err
}
