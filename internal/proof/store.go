package proof

import (
	"crypto/ecdh"
	"crypto/ed25519"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/crypt"
)

// SeedSize is the length of the random bytes that keys are made of.
const SeedSize = 32

// Store has the keys of one life of a store.
type Store struct {
	ID   dsv.StoreID // the public part of Sign
	Sign ed25519.PrivateKey
	Mask *ecdh.PrivateKey // X25519
}

// NewStore derives the keys from the store's seed: HKDF-SHA256 without a salt, and as info
// "dsv store sign" and "dsv store mask".
func NewStore(seed []byte) Store {
	sign, mask := crypt.Derive(seed, "dsv store sign"), crypt.Derive(seed, "dsv store mask")
	defer clear(sign)
	defer clear(mask)
	s := Store{Sign: ed25519.NewKeyFromSeed(sign)}
	copy(s.ID[:], s.Sign[ed25519.SeedSize:])
	s.Mask = crypt.Must(ecdh.X25519().NewPrivateKey(mask)) // it takes any 32 bytes
	return s
}

// String keeps the keys out of logs.
func (s Store) String() string { return s.ID.String() }
