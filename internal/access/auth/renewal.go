package auth

import (
	"crypto/ed25519"
	"encoding/binary"

	"golang.org/x/crypto/cryptobyte"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// Renewal extends the expiry of one token of a chain. It is valid once k members have endorsed it.
type Renewal struct {
	Generation    int // of the token, as an index of [Chain.Lineage]
	ExpiresMicros int64
	Signature     [ed25519.SignatureSize]byte // by the token's key
	Endorsements  []Endorsement
}

// Renewal returns a renewal of the signer's pass or child, without endorsements.
func (s *Signer) Renewal(expiresMicros int64) Renewal {
	r := Renewal{Generation: len(s.Chain.Links), ExpiresMicros: expiresMicros}
	copy(r.Signature[:], s.sign(proof.Renew, r.SignedBytes(s.Chain)))
	return r
}

// SignedBytes returns the message that the token and the members sign.
func (r Renewal) SignedBytes(c *Chain) []byte {
	accessor := c.lineage[r.Generation]
	return binary.BigEndian.AppendUint64(accessor[:], uint64(r.ExpiresMicros))
}

// SignedByToken reports whether the key of the renewed token has signed r.
func (r Renewal) SignedByToken(cluster string, c *Chain) bool {
	key := c.At(r.Generation).Key
	return proof.Verify(key[:], r.Signature[:], proof.Renew, cluster, r.SignedBytes(c))
}

// EndorsedBy reports whether one of the endorsements is that of a store.
func (r Renewal) EndorsedBy(store dsv.StoreID, cluster string, c *Chain) bool {
	for _, e := range r.Endorsements {
		if e.SignedBy(store, proof.Renewal, cluster, r.SignedBytes(c)) {
			return true
		}
	}
	return false
}

// Bytes returns the renewal as it travels and is stored.
func (r Renewal) Bytes() []byte {
	var b cryptobyte.Builder
	b.AddUint8(uint8(r.Generation))
	b.AddUint64(uint64(r.ExpiresMicros))
	b.AddBytes(r.Signature[:])
	addEndorsements(&b, r.Endorsements)
	return b.BytesOrPanic()
}

// ParseRenewal accepts the [Renewal.Bytes] of a renewal whose expiry lies between the initial and the hard expiry of a
// token in the chain. It verifies no signature. The error is KindUnauthenticated.
func (c *Chain) ParseRenewal(b []byte) (Renewal, error) {
	s := cryptobyte.String(b)
	var r Renewal
	var generation uint8
	ok := s.ReadUint8(&generation) &&
		readExpiry(&s, &r.ExpiresMicros) &&
		s.CopyBytes(r.Signature[:]) &&
		readEndorsements(&s, &r.Endorsements) &&
		s.Empty()
	r.Generation = int(generation)
	if !ok || r.Generation > len(c.Links) {
		return Renewal{}, errInvalidToken
	}
	if token := c.At(r.Generation); r.ExpiresMicros <= token.ExpiresMicros || r.ExpiresMicros > token.Lease.HardExpiresMicros {
		return Renewal{}, errInvalidToken
	}
	return r, nil
}
