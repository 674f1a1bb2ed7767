package jwt

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"fmt"
	"io"
	"math/big"
	"slices"

	"filippo.io/bigmod"
	"filippo.io/nistec"

	"github.com/dsvault/dsv/internal/base/crypt"
)

// point is what the curves of nistec have in common.
type point[P any] interface {
	SetBytes([]byte) (P, error)
	Bytes() []byte
	BytesX() ([]byte, error)
	Add(P, P) P
	ScalarMult(P, []byte) (P, error)
	ScalarBaseMult([]byte) (P, error)
}

// ecdsaScheme is ECDSA with Schnorr's proof. For the digest h and the signature (r, s), let T = hG + rQ and R = T/s.
// Then r is the x of R, and s is the logarithm of T to the base R. A proof is R and U = uR, both uncompressed, and
// z = u + cs.
type ecdsaScheme[P point[P]] struct {
	newPoint func() P
	q        P
	order    *bigmod.Modulus
	inverter []byte // the order minus 2, by Fermat the exponent that inverts
}

func newECDSA(public *ecdsa.PublicKey) (_ scheme, algorithms []string, _ error) {
	switch public.Curve {
	case elliptic.P256():
		s, err := onCurve(public, nistec.NewP256Point)
		return s, []string{"ES256"}, err
	case elliptic.P384():
		s, err := onCurve(public, nistec.NewP384Point)
		return s, []string{"ES384"}, err
	}
	return nil, nil, fmt.Errorf("its curve is %s, not P-256 or P-384", public.Params().Name)
}

func onCurve[P point[P]](public *ecdsa.PublicKey, newPoint func() P) (scheme, error) {
	encoded, err := public.Bytes()
	if err != nil {
		return nil, err
	}
	q, err := newPoint().SetBytes(encoded)
	if err != nil {
		return nil, err
	}
	order := public.Params().N
	return ecdsaScheme[P]{
		newPoint: newPoint,
		q:        q,
		order:    crypt.Must(bigmod.NewModulus(order.Bytes())),
		inverter: new(big.Int).Sub(order, big.NewInt(2)).Bytes(),
	}, nil
}

// verify does not use crypto/ecdsa, which takes signatures to be public and promises no constant time for them.
func (k ecdsaScheme[P]) verify(d digest, signature []byte) bool {
	_, ok := k.base(d, signature)
	return ok
}

// base returns R, and whether the signature is valid.
func (k ecdsaScheme[P]) base(d digest, signature []byte) (R P, valid bool) {
	size := k.order.Size()
	if len(signature) != 2*size {
		return R, false
	}
	r, rInRange := residue(signature[:size], k.order)
	s, sInRange := residue(signature[size:], k.order)
	if !rInRange || !sInRange {
		return R, false
	}
	inverse := bigmod.NewNat().Exp(s, k.inverter, k.order)
	defer wipe(s, inverse)
	R = k.times(inverse, k.target(d, r))
	x, ok := k.xOf(R)
	return R, ok && x.Equal(r) == 1
}

func (k ecdsaScheme[P]) prove(random io.Reader, d digest, signature []byte, hash challenger) []byte {
	R, _ := k.base(d, signature)
	s, _ := residue(signature[k.order.Size():], k.order)
	u := randomResidue(random, k.order)
	defer wipe(s, u)
	U := k.times(u, R)
	challenge := hash(R.Bytes(), U.Bytes())
	z := k.reduce(challenge[:]).Mul(s, k.order).Add(u, k.order)
	return slices.Concat(R.Bytes(), U.Bytes(), z.Bytes(k.order))
}

func (k ecdsaScheme[P]) verifyProof(d digest, proof []byte, hash challenger) bool {
	pointSize := 1 + 2*k.order.Size() // The point at infinity has no encoding of this length.
	if len(proof) != 2*pointSize+k.order.Size() {
		return false
	}
	R, errR := k.newPoint().SetBytes(proof[:pointSize])
	U, errU := k.newPoint().SetBytes(proof[pointSize : 2*pointSize])
	z, errZ := bigmod.NewNat().SetBytes(proof[2*pointSize:], k.order)
	if errR != nil || errU != nil || errZ != nil {
		return false
	}
	r, ok := k.xOf(R)
	if !ok {
		return false
	}
	T := k.target(d, r)
	if _, err := T.BytesX(); err != nil { // T is at infinity, and everybody knows that logarithm.
		return false
	}
	challenge := hash(R.Bytes(), U.Bytes())
	want := k.newPoint().Add(U, k.times(k.reduce(challenge[:]), T))
	return bytes.Equal(k.times(z, R).Bytes(), want.Bytes())
}

// target returns T = hG + rQ.
func (k ecdsaScheme[P]) target(d digest, r *bigmod.Nat) P {
	hG := crypt.Must(k.newPoint().ScalarBaseMult(k.reduce(d.sum).Bytes(k.order)))
	return hG.Add(hG, k.times(r, k.q))
}

// xOf returns the x of a point modulo the order. It refuses infinity, and 0, with which T would not depend on the key.
func (k ecdsaScheme[P]) xOf(p P) (*bigmod.Nat, bool) {
	x, err := p.BytesX()
	if err != nil {
		return nil, false
	}
	r := k.reduce(x)
	return r, r.IsZero() == 0
}

func (k ecdsaScheme[P]) times(scalar *bigmod.Nat, p P) P {
	b := scalar.Bytes(k.order)
	defer clear(b)
	return crypt.Must(k.newPoint().ScalarMult(p, b))
}

// reduce reads a number that has no more bytes than the order.
func (k ecdsaScheme[P]) reduce(b []byte) *bigmod.Nat {
	return crypt.Must(bigmod.NewNat().SetOverflowingBytes(b, k.order))
}
