package jwt

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"math/big"
	"slices"

	"filippo.io/bigmod"

	"github.com/dsvault/dsv/internal/base/crypt"
)

const (
	// exponent is a prime above every challenge, on which the soundness of the proof rests.
	exponent = 65537
	// rounds is how many challenges of 16 bits one hash gives.
	rounds = sha256.Size / 2

	minModulusBits = 2048
	maxModulusBits = 4096
)

// digestInfo has what precedes a digest in a signed message (RFC 8017, 9.2).
var digestInfo = map[crypto.Hash]string{
	crypto.SHA256: "\x30\x31\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x01\x05\x00\x04\x20",
	crypto.SHA384: "\x30\x41\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x02\x05\x00\x04\x30",
	crypto.SHA512: "\x30\x51\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x03\x05\x00\x04\x40",
}

// rsaScheme is RSASSA-PKCS1-v1_5 with the proof of Guillou and Quisquater: the signature s is an e-th root of the
// encoded message M. A proof is the challenge c, and then for each round z = r·s^c in the length of the modulus.
type rsaScheme struct {
	public *rsa.PublicKey
	n      *bigmod.Modulus
}

func newRSA(public *rsa.PublicKey) (_ scheme, algorithms []string, _ error) {
	if public.E != exponent {
		return nil, nil, fmt.Errorf("its exponent is %d, not %d", public.E, exponent)
	}
	if bits := public.N.BitLen(); bits < minModulusBits || bits > maxModulusBits || public.N.Bit(0) == 0 {
		return nil, nil, fmt.Errorf("its modulus of %d bits is no odd number of %d to %d bits", bits, minModulusBits, maxModulusBits)
	}
	n, err := bigmod.NewModulus(public.N.Bytes())
	return rsaScheme{public, n}, []string{"RS256", "RS384", "RS512"}, err
}

func (k rsaScheme) verify(d digest, signature []byte) bool {
	return rsa.VerifyPKCS1v15(k.public, d.hash, d.sum, signature) == nil
}

func (k rsaScheme) prove(random io.Reader, _ digest, signature []byte, hash challenger) []byte {
	s := crypt.Must(bigmod.NewNat().SetBytes(signature, k.n))
	defer wipe(s)
	masks := make([]*bigmod.Nat, rounds)
	commitments := make([][]byte, rounds)
	for i := range rounds {
		masks[i] = randomResidue(random, k.n)
		commitments[i] = k.power(masks[i], exponent).Bytes(k.n)
	}
	defer wipe(masks...)
	challenge := hash(commitments...)
	proof := slices.Grow(slices.Clone(challenge[:]), rounds*k.n.Size())
	for i, r := range masks {
		z := k.power(s, challengeOf(challenge, i)).Mul(r, k.n)
		proof = append(proof, z.Bytes(k.n)...)
	}
	return proof
}

func (k rsaScheme) verifyProof(d digest, proof []byte, hash challenger) bool {
	if len(proof) != sha256.Size+rounds*k.n.Size() {
		return false
	}
	challenge := [sha256.Size]byte(proof)
	inverted := new(big.Int).ModInverse(k.message(d), k.public.N)
	if inverted == nil {
		return false
	}
	inverse := crypt.Must(bigmod.NewNat().SetBytes(inverted.Bytes(), k.n))
	var commitments [][]byte
	for response := range slices.Chunk(proof[sha256.Size:], k.n.Size()) {
		z, ok := residue(response, k.n)
		if !ok { // With z = 0 the commitment is 0 for every challenge, which would prove any JWT.
			return false
		}
		c := challengeOf(challenge, len(commitments))
		t := k.power(z, exponent).Mul(k.power(inverse, c), k.n)
		commitments = append(commitments, t.Bytes(k.n))
	}
	return hash(commitments...) == challenge
}

// message returns M, the PKCS #1 v1.5 encoding of a digest.
func (k rsaScheme) message(d digest) *big.Int {
	tail := slices.Concat([]byte{0}, []byte(digestInfo[d.hash]), d.sum)
	padding := bytes.Repeat([]byte{0xff}, k.n.Size()-2-len(tail))
	return new(big.Int).SetBytes(slices.Concat([]byte{0, 1}, padding, tail))
}

// power returns x^e. Its time depends on e, which is public, and not on x.
func (k rsaScheme) power(x *bigmod.Nat, e uint) *bigmod.Nat {
	if e == 0 { // ExpShortVarTime would return x.
		return crypt.Must(bigmod.NewNat().SetBytes([]byte{1}, k.n))
	}
	return bigmod.NewNat().ExpShortVarTime(x, e, k.n)
}

func challengeOf(challenge [sha256.Size]byte, round int) uint {
	return uint(binary.BigEndian.Uint16(challenge[2*round:]))
}
