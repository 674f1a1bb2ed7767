package replica

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/datastore"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// settingsDigestKey holds the settingsSum of all settings.
var settingsDigestKey = []byte{'r', 'q'}

// settingsSum is the XOR of the SHA-256 of each setting, so a change needs no look at the others:
// CONFIG, the revision, the tokens and the ids of removed ones. It finds damage and records that Kafka has
// spoiled. Whoever may sign settings could forge it.
type settingsSum [sha256.Size]byte

// mix adds a part, or takes it out if it is in.
func (s *settingsSum) mix(kind byte, part []byte) {
	h := sha256.Sum256(append([]byte{kind}, part...))
	subtle.XORBytes(s[:], s[:], h[:])
}

// mixToken is mix for a token, in force or removed.
func (s *settingsSum) mixToken(kind byte, t *metapb.Token) error {
	b, err := tokenCodec{}.Encode(t)
	s.mix(kind, b)
	return err
}

// store changes the sum in the store by this one.
func (s *settingsSum) store(tx store.Txn) error {
	old, err := tx.Get(settingsDigestKey)
	if errors.Is(err, store.ErrNotFound) {
		first := settingsSum{} // nothing is there yet
		first.mix('c', make([]byte, sha256.Size))
		first.mix('r', make([]byte, 8))
		old, err = first[:], nil
	}
	if err != nil {
		return err
	}
	sum := make([]byte, len(s))
	subtle.XORBytes(sum, old, s[:])
	return tx.Put(settingsDigestKey, sum)
}

// sumOfSettings is what must be stored.
func sumOfSettings(tx store.Txn) (s settingsSum, err error) {
	_, revision, err := readSettings(tx)
	if err != nil {
		return s, err
	}
	conf, _, err := meta.ReadConfig(tx, commitlog.Control)
	s.mix('c', conf.Sum[:])
	s.mix('r', binary.BigEndian.AppendUint64(nil, revision))
	for kind, known := range map[byte]*datastore.Type[metapb.Token]{'t': tokens, 'x': removedTokens} {
		list, e := known.List(tx)
		err = errors.Join(err, e)
		for _, t := range list {
			err = errors.Join(err, s.mixToken(kind, t))
		}
	}
	return s, err
}
