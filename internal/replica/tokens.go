package replica

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// tokenRows is the key prefix of one kind of tokens. The id follows it.
type tokenRows string

const (
	tokens tokenRows = "d" + auth.TokenType + ":" // in force
	// RemovedTokens stay for ever. Otherwise a copy of an old record, appended again, would bring a token back.
	RemovedTokens tokenRows = "dremoved-token:"
)

var deterministic = proto.MarshalOptions{Deterministic: true}

func (rows tokenRows) key(id string) []byte { return []byte(string(rows) + id) }

// find returns a token, nil if there is none.
func (rows tokenRows) find(tx store.Txn, id string) (*metapb.Token, error) {
	b, err := store.Value(tx, rows.key(id))
	if err != nil || b == nil {
		return nil, err
	}
	return decodeToken(b)
}

// each calls visit with all tokens in the order of their ids, until it returns an error.
func (rows tokenRows) each(tx store.Txn, visit func(*metapb.Token) error) error {
	return store.Scan(tx, []byte(rows), func(row store.Row) error {
		t, err := decodeToken(row.Value)
		if err != nil {
			return err
		}
		return visit(t)
	})
}

func decodeToken(b []byte) (*metapb.Token, error) {
	t := new(metapb.Token)
	if err := proto.Unmarshal(b, t); err != nil {
		return nil, fmt.Errorf("%w of a token: %w", errRow, err)
	}
	return t, nil
}

// revoked reports whether an id was revoked, and whether a token had it then.
func (r *Replica) revoked(id string) (revoked, made bool, err error) {
	gone, err := Read(r, func(tx store.Txn) (*metapb.Token, error) { return RemovedTokens.find(tx, id) })
	return gone != nil && !r.Book().Has(id), gone.GetCreatedUs() != 0, err
}

// Token returns a token in force or, with its name alone, one that was revoked; nil if there is none.
func Token(tx store.Txn, id string) (*metapb.Token, error) {
	t, err := tokens.find(tx, id)
	if t != nil || err != nil {
		return t, err
	}
	return RemovedTokens.find(tx, id)
}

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

// mixToken is mix for a token, in force or removed. nil changes nothing.
func (s *settingsSum) mixToken(kind byte, t *metapb.Token) error {
	b, err := deterministic.Marshal(t)
	if t != nil {
		s.mix(kind, b)
	}
	return err
}

// store changes the sum in the store by this one.
func (s *settingsSum) store(tx store.Txn) error {
	old, err := store.Value(tx, settingsDigestKey)
	if err != nil {
		return err
	}
	if old == nil {
		first := settingsSum{} // nothing is there yet
		first.mix('c', make([]byte, sha256.Size))
		first.mix('r', make([]byte, 8))
		old = first[:]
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
	for kind, known := range map[byte]tokenRows{'t': tokens, 'x': RemovedTokens} {
		err = errors.Join(err, known.each(tx, func(t *metapb.Token) error { return s.mixToken(kind, t) }))
	}
	return s, err
}
