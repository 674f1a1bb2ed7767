package jwt

import (
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"io"
	"slices"

	"filippo.io/bigmod"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// Key is a public key of an issuer. It is safe for concurrent use.
type Key struct {
	ID          string            // kid; may be empty
	DER         []byte            // the key in the form of X.509
	Fingerprint [sha256.Size]byte // SHA-256 of DER

	algorithms []string
	scheme     scheme
}

// scheme is a kind of signature, with its proof of knowledge, under one public key.
type scheme interface {
	verify(d digest, signature []byte) bool
	// prove needs a signature that verify accepts. Its time does not depend on that signature.
	prove(random io.Reader, d digest, signature []byte, hash challenger) []byte
	verifyProof(d digest, proof []byte, hash challenger) bool
}

// digest is the hash of a JWT's header and payload.
type digest struct {
	hash crypto.Hash
	sum  []byte
}

// challenger derives the challenge of a proof from the prover's commitments, as Fiat and Shamir do.
type challenger func(commitments ...[]byte) [sha256.Size]byte

// Context is what a proof is bound to.
type Context struct {
	Cluster string
	Pass    []byte // the public part of the pass that is asked for, or only its key, which is shorter than any pass
}

// MatchesHeader reports whether the key id and the algorithm in the JWT's header match this key.
func (k *Key) MatchesHeader(t *Token) bool {
	named := k.ID == t.KeyID || k.ID == "" || t.KeyID == ""
	return named && slices.Contains(k.algorithms, t.Algorithm)
}

// Verify reports whether signature is this key's for the JWT.
func (k *Key) Verify(t *Token, signature dsv.Secret) bool {
	return k.MatchesHeader(t) && k.scheme.verify(t.digest(), signature.Reveal())
}

// Prove returns a zero-knowledge proof of the signature, or nil if Verify does not accept it.
func (k *Key) Prove(t *Token, signature dsv.Secret, c Context) []byte {
	if !k.Verify(t, signature) {
		return nil
	}
	return k.scheme.prove(rand.Reader, t.digest(), signature.Reveal(), k.challenger(t, c))
}

// VerifyProof reports whether the maker of a proof had this key's signature for the JWT, and made the proof for c.
func (k *Key) VerifyProof(t *Token, proof []byte, c Context) bool {
	return k.MatchesHeader(t) && k.scheme.verifyProof(t.digest(), proof, k.challenger(t, c))
}

func (k *Key) challenger(t *Token, c Context) challenger {
	return func(commitments ...[]byte) [sha256.Size]byte {
		context := [][]byte{c.Pass, k.Fingerprint[:], t.Unsigned}
		return proof.Hash(proof.Challenge, c.Cluster, append(context, commitments...)...)
	}
}

// residue reads a big-endian number, and reports whether it lies between 1 and m-1.
func residue(b []byte, m *bigmod.Modulus) (*bigmod.Nat, bool) {
	x, err := bigmod.NewNat().SetBytes(b, m)
	return x, err == nil && x.IsZero() == 0
}

// randomResidue returns a uniformly random number between 1 and m-1.
func randomResidue(random io.Reader, m *bigmod.Modulus) *bigmod.Nat {
	b := make([]byte, m.Size())
	defer clear(b)
	for {
		crypt.Must(io.ReadFull(random, b))
		b[0] >>= 8*len(b) - m.BitLen()
		if x, ok := residue(b, m); ok {
			return x
		}
	}
}

// wipe overwrites numbers from which the signature could be computed.
func wipe(numbers ...*bigmod.Nat) {
	for _, x := range numbers {
		clear(x.Bits())
	}
}
