package proof

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"

	"github.com/dsvault/dsv"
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
func NewStore(seed []byte) (Store, error) {
	sign, err := hkdf.Key(sha256.New, seed, nil, "dsv store sign", ed25519.SeedSize)
	if err != nil {
		return Store{}, err
	}
	defer clear(sign)
	mask, err := hkdf.Key(sha256.New, seed, nil, "dsv store mask", 32)
	if err != nil {
		return Store{}, err
	}
	defer clear(mask)
	s := Store{Sign: ed25519.NewKeyFromSeed(sign)}
	copy(s.ID[:], s.Sign[ed25519.SeedSize:])
	s.Mask, err = ecdh.X25519().NewPrivateKey(mask)
	return s, err
}

// String keeps the keys out of logs.
func (s Store) String() string { return s.ID.String() }
