package sealed

import (
	"bytes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"slices"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/store"
)

const (
	rowsPrefix = "row/"
	nonceSize  = chacha20poly1305.NonceSizeX
)

// sealer translates between the rows of the store and those of the database. A sealed value is a random nonce and the
// XChaCha20-Poly1305 of the value, with the database's key as additional data. Nonces of that size never repeat,
// however many rows a node writes and however often its database is rolled back.
type sealer struct {
	aead       cipher.AEAD
	prefix     []byte // of all rows under this encryption key
	repairable []byte // see Options.Repairable
}

func newSealer(key dsv.Secret, repairable string) sealer {
	valueKey := crypt.Derive(key.Reveal(), "dsv store values")
	defer clear(valueKey)
	id := crypt.Derive(key.Reveal(), "dsv store key id")[:5]
	return sealer{
		aead:       crypt.Must(chacha20poly1305.NewX(valueKey)),
		prefix:     fmt.Appendf(nil, "%s%x/", rowsPrefix, id),
		repairable: []byte(repairable),
	}
}

// key returns the database's key for a key of the store.
func (s sealer) key(key []byte) []byte { return slices.Concat(s.prefix, key) }

// seal returns the database's row. A nil value, which marks a deletion, stays nil.
func (s sealer) seal(key, value []byte) store.Row {
	row := store.Row{Key: s.key(key)}
	if value != nil {
		nonce := make([]byte, nonceSize, nonceSize+len(value)+s.aead.Overhead())
		_, _ = rand.Read(nonce)
		row.Value = s.aead.Seal(nonce, nonce, value, row.Key)
	}
	return row
}

// open is the inverse of seal. The value that it returns is not nil.
func (s sealer) open(row store.Row) (store.Row, error) {
	key := bytes.TrimPrefix(row.Key, s.prefix)
	if len(row.Value) >= nonceSize {
		value, err := s.aead.Open([]byte{}, row.Value[:nonceSize], row.Value[nonceSize:], row.Key)
		if err == nil {
			return store.Row{Key: key, Value: value}, nil
		}
	}
	if len(s.repairable) > 0 && bytes.HasPrefix(key, s.repairable) {
		return store.Row{Key: key, Value: []byte{}}, nil
	}
	return store.Row{}, fmt.Errorf("%w: the row %.80q in the database fails its seal", store.ErrCorrupt, row.Key)
}

// prefixEnd returns the lowest key above all keys with a prefix, which must have a byte other than 0xff.
func prefixEnd(prefix []byte) []byte {
	last := len(prefix) - 1
	for prefix[last] == 0xff {
		last--
	}
	end := bytes.Clone(prefix[:last+1])
	end[last]++
	return end
}

// overhead is how many bytes seal adds to a row.
func (s sealer) overhead() int { return len(s.prefix) + nonceSize + s.aead.Overhead() }
