package jwt

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"math/big"
	"slices"
	"testing"

	"filippo.io/nistec"

	"github.com/dsvault/dsv/internal/base/crypt"
)

func plainChallenge(commitments ...[]byte) [sha256.Size]byte {
	return sha256.Sum256(slices.Concat(commitments...))
}

// sized cuts b to a length, or pads it with leading zeros.
func sized(b []byte, size int) []byte {
	b = b[:min(len(b), size)]
	return append(make([]byte, size-len(b)), b...)
}

// changed returns b XOR change, which has the length of the longer one.
func changed(b, change []byte) []byte {
	out := make([]byte, max(len(b), len(change)))
	copy(out, b)
	for i, c := range change {
		out[i] ^= c
	}
	return out
}

// The key is recovered from the signature, so the fuzzer chooses r, s and the digest of a valid one freely.
func FuzzECDSAIsTheLibrarys(f *testing.F) {
	for _, curve := range []elliptic.Curve{elliptic.P256(), elliptic.P384()} {
		p384 := curve == elliptic.P384()
		order := curve.Params().N
		near := func(d int64) []byte { return new(big.Int).Add(order, big.NewInt(d)).Bytes() }
		x := curve.Params().Gx.Bytes()
		for _, s := range [][]byte{{0}, {1}, near(-1), near(0), near(1)} {
			f.Add(p384, x, s, []byte("digest"), []byte{})
		}
		for _, sum := range [][]byte{{0}, near(0), bytes.Repeat([]byte{0xff}, 48)} {
			f.Add(p384, x, x, sum, []byte{})
		}
		for d := range int64(6) { // Some of these are the x of a point, and r is x less the order.
			f.Add(p384, near(d), x, x, []byte{})
		}
		for _, change := range [][]byte{{1}, x, make([]byte, 2*len(x)+1)} {
			f.Add(p384, x, x, x, change)
		}
	}
	f.Fuzz(func(t *testing.T, p384 bool, x, s, sum, change []byte) {
		if p384 {
			compareECDSA(t, elliptic.P384(), nistec.NewP384Point, x, s, sum, change)
		} else {
			compareECDSA(t, elliptic.P256(), nistec.NewP256Point, x, s, sum, change)
		}
	})
}

func compareECDSA[P point[P]](t *testing.T, curve elliptic.Curve, newPoint func() P, x, s, sum, change []byte) {
	order := curve.Params().N
	size := len(order.Bytes())
	number := func(b []byte) *big.Int { return new(big.Int).SetBytes(b) }
	scalar := func(n *big.Int) []byte { return new(big.Int).Mod(n, order).FillBytes(make([]byte, size)) }
	x, s, sum = sized(x, size), sized(s, size), sized(sum, size)

	// Q = (sR - hG) / r. Where there is no such key, any other will do.
	key := crypt.Must(newPoint().ScalarBaseMult(sized([]byte{1}, size)))
	R, err := newPoint().SetBytes(append([]byte{2}, x...))
	inverse := new(big.Int).ModInverse(number(x), order)
	recovered := false
	if err == nil && inverse != nil {
		sR := crypt.Must(newPoint().ScalarMult(R, scalar(number(s))))
		minusHG := crypt.Must(newPoint().ScalarBaseMult(scalar(new(big.Int).Neg(number(sum)))))
		q := crypt.Must(newPoint().ScalarMult(sR.Add(sR, minusHG), scalar(inverse)))
		if _, err := q.BytesX(); err == nil {
			key, recovered = q, true
		}
	}
	public := crypt.Must(ecdsa.ParseUncompressedPublicKey(curve, key.Bytes()))
	signature := changed(slices.Concat(scalar(number(x)), s), change)
	want := len(signature) == 2*size && ecdsa.Verify(public, sum, number(signature[:size]), number(signature[size:]))
	inRange := number(s).Sign() > 0 && number(s).Cmp(order) < 0
	if recovered && inRange && len(change) == 0 && !want {
		t.Fatal("the recovered key does not fit, so this test shows nothing")
	}

	k := crypt.Must(onCurve(public, newPoint))
	d := digest{sum: sum}
	if got := k.verify(d, signature); got != want {
		t.Fatalf("the signature counts: %v, want %v", got, want)
	}
	if want && !k.verifyProof(d, k.prove(rand.Reader, d, signature, plainChallenge), plainChallenge) {
		t.Fatal("the proof of a valid signature is refused")
	}
}

// crypto/rsa verifies the signature itself. The other nodes see only a proof, and must come to the same verdict.
func FuzzRSAIsTheLibrarys(f *testing.F) {
	algorithms := []crypto.Hash{crypto.SHA256, crypto.SHA384, crypto.SHA512}
	private := crypt.Must(rsa.GenerateKey(rand.Reader, minModulusBits+4)) // The first byte of the modulus is not full.
	s, _, err := newRSA(&private.PublicKey)
	if err != nil {
		f.Fatal(err)
	}
	k := s.(rsaScheme)
	for i := range algorithms {
		for _, change := range [][]byte{{}, {0, 3}, {0, 0, 1}, sized([]byte{1}, k.n.Size()-40), sized([]byte{1}, k.n.Size())} {
			f.Add(uint8(i), []byte("digest"), change)
		}
	}
	f.Fuzz(func(t *testing.T, algorithm uint8, sum, change []byte) {
		hash := algorithms[int(algorithm)%len(algorithms)]
		d := digest{hash, sized(sum, hash.Size())}

		// The change goes into the encoded message, which gives signatures with any wrong padding.
		genuine := new(big.Int).SetBytes(crypt.Must(rsa.SignPKCS1v15(nil, private, hash, d.sum)))
		encoded := genuine.Exp(genuine, big.NewInt(exponent), private.N).FillBytes(make([]byte, k.n.Size()))
		message := new(big.Int).SetBytes(changed(encoded, change))
		signature := message.Exp(message, private.D, private.N).FillBytes(make([]byte, k.n.Size()))

		want := rsa.VerifyPKCS1v15(&private.PublicKey, hash, d.sum, signature) == nil
		proved := k.verifyProof(d, k.prove(rand.Reader, d, signature, plainChallenge), plainChallenge)
		if verified := k.verify(d, signature); verified != want || proved != want {
			t.Fatalf("modulus %x, signature %x: it counts: %v, its proof: %v, want %v", private.N, signature, verified, proved, want)
		}
	})
}
