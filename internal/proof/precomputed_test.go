package proof

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha512"
	"encoding/hex"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"

	"filippo.io/edwards25519"

	"github.com/dsvault/dsv/internal/crypt"
)

func scalarOf(parts ...[]byte) *edwards25519.Scalar {
	sum := sha512.Sum512(slices.Concat(parts...))
	return crypt.Must(new(edwards25519.Scalar).SetUniformBytes(sum[:]))
}

func fromHex(text string) []byte { return crypt.Must(hex.DecodeString(text)) }

// torsion returns the eight points of small order.
func torsion(t testing.TB) []*edwards25519.Point {
	encoded := fromHex("26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05")
	step := crypt.Must(new(edwards25519.Point).SetBytes(encoded))
	points := []*edwards25519.Point{edwards25519.NewIdentityPoint()}
	for i := range 8 {
		points = append(points, new(edwards25519.Point).Add(points[i], step))
	}
	if points[8].Equal(points[0]) != 1 || points[4].Equal(points[0]) == 1 {
		t.Fatal("the point does not have order 8")
	}
	return points[:8]
}

// verdict returns the answer of the standard library, and fails the test if the table gives another.
func verdict(t *testing.T, key *precomputedKey, message, signature []byte) bool {
	t.Helper()
	want := ed25519.Verify(key.encoded[:], message, signature)
	if got := key.verify(message, signature); got != want {
		t.Fatalf("key %x, message %x, signature %x: %v, want %v", key.encoded, message, signature, got, want)
	}
	return want
}

// A signer can add points of small order to its key and to R. Verifiers with other equations disagree about those.
func TestPrecomputedKeyAgreesOnCraftedSignatures(t *testing.T) {
	type known struct {
		secret *edwards25519.Scalar
		point  []byte
	}
	var points []known
	zero := edwards25519.NewScalar()
	for _, secret := range []*edwards25519.Scalar{zero, scalarOf([]byte("secret"))} {
		for _, small := range torsion(t) {
			point := new(edwards25519.Point).ScalarBaseMult(secret)
			points = append(points, known{secret, point.Add(point, small).Bytes()})
		}
	}
	ones := strings.Repeat("ff", 30)
	for _, notCanonical := range []string{
		"01" + strings.Repeat("00", 30) + "80", "ec" + ones + "ff",
		"ed" + ones + "7f", "ed" + ones + "ff", "ee" + ones + "7f", "ee" + ones + "ff",
	} {
		points = append(points, known{zero, fromHex(notCanonical)})
	}
	for _, a := range points {
		key := precompute([32]byte(a.point))
		verdicts := map[bool]int{}
		for _, r := range points {
			for i := range byte(6) {
				message := []byte{i}
				s := new(edwards25519.Scalar).MultiplyAdd(scalarOf(r.point, a.point, message), a.secret, r.secret)
				verdicts[verdict(t, key, message, slices.Concat(r.point, s.Bytes()))]++
			}
		}
		if len(verdicts) != 2 {
			t.Errorf("key %x was not tried both ways: %v", a.point, verdicts)
		}
	}
}

func TestPrecomputedKeyRefusesChangedSignatures(t *testing.T) {
	store := NewStore([]byte("seed"))
	key := precompute(store.ID)
	message := []byte("message")
	good := ed25519.Sign(store.Sign, message)
	if !verdict(t, key, message, good) || verdict(t, key, message[1:], good) {
		t.Fatal("the signature does not count for its message alone")
	}
	changed := [][]byte{nil, good[:63], append(bytes.Clone(good), 0), slices.Concat(good[:32], plusOrder(good[32:]))}
	for bit := range 8 * len(good) {
		flipped := bytes.Clone(good)
		flipped[bit/8] ^= 1 << (bit % 8)
		changed = append(changed, flipped)
	}
	for _, signature := range changed {
		if verdict(t, key, message, signature) {
			t.Errorf("%x counts", signature)
		}
	}
}

// plusOrder returns another encoding of the same scalar.
func plusOrder(scalar []byte) []byte {
	order := new(big.Int).SetBytes(fromHex("1000000000000000000000000000000014def9dea2f79cd65812631a5cf5d3ed"))
	b := bytes.Clone(scalar)
	slices.Reverse(b)
	order.Add(order, new(big.Int).SetBytes(b)).FillBytes(b)
	slices.Reverse(b)
	return b
}

// The scalars have every digit at every place, and include the largest one.
func TestMultiplesAgreeWithTheLibrary(t *testing.T) {
	point := new(edwards25519.Point).Add(edwards25519.NewGeneratorPoint(), torsion(t)[1])
	table := multiplesOf(point)
	small := func(n byte) *edwards25519.Scalar {
		return crypt.Must(new(edwards25519.Scalar).SetCanonicalBytes(append([]byte{n}, make([]byte, 31)...)))
	}
	for digit := range byte(radix) {
		repeated := edwards25519.NewScalar()
		for range digits - 1 {
			repeated.MultiplyAdd(repeated, small(radix), small(digit))
		}
		negated := new(edwards25519.Scalar).Negate(small(digit))
		for _, scalar := range []*edwards25519.Scalar{repeated, negated, scalarOf([]byte{digit})} {
			got := edwards25519.NewIdentityPoint()
			table.addTo(got, scalar)
			if got.Equal(new(edwards25519.Point).ScalarMult(scalar, point)) != 1 {
				t.Errorf("the product with %x differs", scalar.Bytes())
			}
		}
	}
}

func TestVerifierPrecomputesOnlyForValidSignatures(t *testing.T) {
	v := NewVerifier()
	store, stranger := NewStore([]byte("seed")), NewStore([]byte("another"))
	for i := range 2 * precomputeAfter {
		field := fmt.Append(nil, i)
		signature := Sign(store.Sign, Stage, "c", field)
		if !v.Verify(store.ID[:], signature, Stage, "c", field) {
			t.Fatalf("signature %d does not count", i)
		}
		if v.Verify(store.ID[:], signature, Hello, "c", field) {
			t.Fatalf("signature %d counts for another label", i)
		}
		for _, key := range [][]byte{stranger.ID[:], store.ID[:31], nil} {
			if v.Verify(key, signature, Stage, "c", field) {
				t.Fatalf("signature %d counts for the key %x", i, key)
			}
		}
	}
	if signers := v.signers.Values(); len(signers) != 1 || signers[0].precomputed.Load() == nil {
		t.Errorf("%d keys are known, want one with a table", len(signers))
	}
}

func BenchmarkVerifier(b *testing.B) {
	store := NewStore([]byte("seed"))
	signature := Sign(store.Sign, Stage, "c")
	for name, verify := range map[string]VerifyFunc{"standard": Verify, "precomputed": NewVerifier().Verify} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if !verify(store.ID[:], signature, Stage, "c") {
					b.Fatal("the signature does not count")
				}
			}
		})
	}
}
