package control

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// DigestKey holds the settingsSum of all settings.
var DigestKey = []byte{'r', 'q'}

// Digest is the XOR of the SHA-256 of each setting, so a change needs no look at the others:
// CONFIG, the revision, the tokens and the ids of removed ones. It finds damage and records that Kafka has
// spoiled. Whoever may sign settings could forge it.
type Digest [sha256.Size]byte

// mix adds a part, or takes it out if it is in.
func (s *Digest) mix(kind byte, part []byte) {
	h := sha256.Sum256(append([]byte{kind}, part...))
	subtle.XORBytes(s[:], s[:], h[:])
}

// mixToken is mix for a token, in force or removed. nil changes nothing.
func (s *Digest) mixToken(kind byte, t *metapb.Token) error {
	b, err := deterministic.Marshal(t)
	if t != nil {
		s.mix(kind, b)
	}
	return err
}

// Store changes the sum in the store by this one.
func (s *Digest) Store(tx store.Txn) error {
	old, err := store.Value(tx, DigestKey)
	if err != nil {
		return err
	}
	if old == nil {
		first := Digest{} // nothing is there yet
		first.mix('c', make([]byte, sha256.Size))
		first.mix('r', make([]byte, 8))
		old = first[:]
	}
	sum := make([]byte, len(s))
	subtle.XORBytes(sum, old, s[:])
	return tx.Put(DigestKey, sum)
}

// ComputeDigest is what must be stored.
func ComputeDigest(tx store.Txn) (s Digest, err error) {
	_, revision, err := ReadPosition(tx)
	if err != nil {
		return s, err
	}
	conf, _, err := meta.ReadConfig(tx, commitlog.Control)
	s.mix('c', conf.Sum[:])
	s.mix('r', binary.BigEndian.AppendUint64(nil, revision))
	for kind, known := range map[byte]tokenRows{'t': ActiveTokens, 'x': RemovedTokens} {
		err = errors.Join(err, known.Each(tx, func(t *metapb.Token) error { return s.mixToken(kind, t) }))
	}
	return s, err
}
