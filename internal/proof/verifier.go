package proof

import (
	"crypto/ed25519"
	"sync/atomic"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/dsvault/dsv/internal/crypt"
)

const (
	// precomputeAfter is how many valid signatures a key needs to get a table. Whoever invents keys therefore
	// causes less work by their tables than by their signatures.
	precomputeAfter = 16
	// maxSigners bounds the memory of a Verifier, at 215 KiB for each table.
	maxSigners = 64
)

// VerifyFunc is Verify, or that method of a Verifier.
type VerifyFunc func(key, signature []byte, l Label, cluster string, fields ...[]byte) bool

// Verifier gives the answers of Verify, and is faster for keys that sign often. It is safe for concurrent use.
type Verifier struct {
	signers *lru.Cache[string, *signer] // by public key
}

type signer struct {
	valid       atomic.Int64 // signatures so far
	precomputed atomic.Pointer[precomputedKey]
}

// NewVerifier returns a verifier that knows no key yet.
func NewVerifier() *Verifier {
	return &Verifier{signers: crypt.Must(lru.New[string, *signer](maxSigners))}
}

// Verify reports whether the owner of a public key signed these fields.
func (v *Verifier) Verify(key, signature []byte, l Label, cluster string, fields ...[]byte) bool {
	s, known := v.signers.Get(string(key))
	if !known {
		s = new(signer)
	}
	if precomputed := s.precomputed.Load(); precomputed != nil {
		return precomputed.verify(message(l, cluster, fields), signature)
	}
	if !Verify(key, signature, l, cluster, fields...) {
		return false
	}
	v.signers.Add(string(key), s)
	if s.valid.Add(1) == precomputeAfter {
		s.precomputed.Store(precompute([ed25519.PublicKeySize]byte(key)))
	}
	return true
}
