package proof

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha512"
	"encoding/binary"
	"slices"
	"sync"

	"filippo.io/edwards25519"

	"github.com/dsvault/dsv/internal/crypt"
)

// precomputedKey is an Ed25519 public key A with a table of the multiples of -A. It handles only public data, so
// its time may depend on them.
type precomputedKey struct {
	encoded [ed25519.PublicKeySize]byte // as it was given, since the challenge covers these very bytes
	negated *multiples
}

// precompute returns nil if the key is no point of the curve.
func precompute(key [ed25519.PublicKeySize]byte) *precomputedKey {
	point, err := new(edwards25519.Point).SetBytes(key[:])
	if err != nil {
		return nil
	}
	return &precomputedKey{encoded: key, negated: multiplesOf(point.Negate(point))}
}

var generator = sync.OnceValue(func() *multiples { return multiplesOf(edwards25519.NewGeneratorPoint()) })

// verify accepts exactly what ed25519.Verify accepts: S is reduced, and R is the canonical encoding of [S]B - [k]A.
// No scalar is negated and no cofactor is applied, so the two also agree on points outside the prime-order subgroup.
func (p *precomputedKey) verify(message, signature []byte) bool {
	if len(signature) != ed25519.SignatureSize {
		return false
	}
	r := signature[:32]
	s, err := new(edwards25519.Scalar).SetCanonicalBytes(signature[32:])
	if err != nil {
		return false
	}
	challenge := sha512.Sum512(slices.Concat(r, p.encoded[:], message))
	k := crypt.Must(new(edwards25519.Scalar).SetUniformBytes(challenge[:]))
	sum := edwards25519.NewIdentityPoint()
	generator().addTo(sum, s)
	p.negated.addTo(sum, k)
	return bytes.Equal(sum.Bytes(), r)
}

// A scalar has 253 bits, so the last of its digits is at most 2, and leaves no carry.
const (
	digitBits = 6
	radix     = 1 << digitBits
	digits    = 43
)

// multiples has [d * radix^place]P at [place][d-1]. A multiplication by it takes one addition for each digit, and
// no doubling.
type multiples [digits][radix / 2]edwards25519.Point

func multiplesOf(p *edwards25519.Point) *multiples {
	table := new(multiples)
	unit := new(edwards25519.Point).Set(p)
	for place := range table {
		row := &table[place]
		row[0].Set(unit)
		for i := 1; i < len(row); i++ {
			row[i].Add(&row[i-1], unit)
		}
		half := &row[len(row)-1]
		unit.Add(half, half)
	}
	return table
}

// addTo adds [scalar]P to sum. Digits above half the radix are taken as negative, which halves the table.
func (m *multiples) addTo(sum *edwards25519.Point, scalar *edwards25519.Scalar) {
	var padded [33]byte
	copy(padded[:], scalar.Bytes())
	carry := 0
	for place := range m {
		bit := place * digitBits
		digit := int(binary.LittleEndian.Uint16(padded[bit/8:])>>(bit%8))%radix + carry
		carry = 0
		if digit > radix/2 {
			digit -= radix
			carry = 1
		}
		switch {
		case digit > 0:
			sum.Add(sum, &m[place][digit-1])
		case digit < 0:
			sum.Subtract(sum, &m[place][-digit-1])
		}
	}
}
