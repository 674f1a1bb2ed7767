package gossip

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/wire"
)

// newSeal makes the seal of States.
func newSeal(logKey dsv.Secret) cipher.AEAD {
	key, err := hkdf.Key(sha256.New, logKey.Reveal(), nil, "dsv gossip state v1", 32)
	if err != nil {
		panic(err) // the length is right
	}
	defer clear(key)
	block, err := aes.NewCipher(key)
	if err != nil {
		panic(err)
	}
	seal, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic(err)
	}
	return seal
}

func (g *Gossip) sealed(s *wire.State) []byte { return g.seal.Seal(nil, nil, wire.Marshal(s), nil) }
