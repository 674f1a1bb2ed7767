package jwt

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/sha3"
	"encoding/json"
	"math/big"
	"os"
	"slices"
	"testing"

	"filippo.io/bigmod"
	"filippo.io/nistec"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

var vectorContext = Context{Cluster: "cluster", Pass: []byte("the public part of a pass")}

type vector struct {
	JWKS  json.RawMessage
	JWT   string
	Proof []byte

	key       *Key
	token     *Token
	signature dsv.Secret
}

// vectors returns what testdata/vectors.py has made, by algorithm.
func vectors(t testing.TB) map[string]*vector {
	t.Helper()
	var all map[string]*vector
	if err := json.Unmarshal(crypt.Must(os.ReadFile("testdata/vectors.json")), &all); err != nil || len(all) != len(hashes) {
		t.Fatalf("%d vectors: %v", len(all), err)
	}
	for _, v := range all {
		v.key = onlyKey(t, string(v.JWKS))
		v.token, v.signature = parse(t, v.JWT)
	}
	return all
}

func (v *vector) accepts(proof []byte) bool { return v.key.VerifyProof(v.token, proof, vectorContext) }

func onlyKey(t testing.TB, text string) *Key {
	t.Helper()
	set, err := ParseKeySet([]byte(text), UseSignature)
	if err != nil || len(set.Keys) != 1 {
		t.Fatalf("key set %+v: %v", set, err)
	}
	return set.Keys[0]
}

func parse(t testing.TB, text string) (*Token, dsv.Secret) {
	t.Helper()
	token, signature, err := Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return token, signature
}

func TestVectors(t *testing.T) {
	for algorithm, v := range vectors(t) {
		if !v.key.Verify(v.token, v.signature) || !v.accepts(v.Proof) {
			t.Errorf("%s: the vector is refused", algorithm)
		}
		random := sha3.NewSHAKE256()
		_, _ = random.Write([]byte(algorithm))
		made := v.key.scheme.prove(random, v.token.digest(), v.signature.Reveal(), v.key.challenger(v.token, vectorContext))
		if !bytes.Equal(made, v.Proof) {
			t.Errorf("%s: the same random bytes give another proof", algorithm)
		}
	}
}

func TestProofsOfALibrarysSignatures(t *testing.T) {
	rsaKey := issuer.NewKey("RS256").Private
	for algorithm, v := range vectors(t) {
		signer := &issuer.Key{Algorithm: algorithm, Private: rsaKey}
		if algorithm[0] == 'E' {
			signer = issuer.NewKey(algorithm)
		}
		key := onlyKey(t, issuer.JWKS(signer))
		token, signature := parse(t, signer.Sign(nil))
		proof := key.Prove(token, signature, vectorContext)
		if !key.VerifyProof(token, proof, vectorContext) {
			t.Errorf("%s: an honest proof is refused", algorithm)
		}
		if bytes.Equal(proof, key.Prove(token, signature, vectorContext)) {
			t.Errorf("%s: two proofs have the same masks", algorithm)
		}
		if v.key.Verify(token, signature) || v.key.VerifyProof(token, proof, vectorContext) {
			t.Errorf("%s: accepted under another key", algorithm)
		}
	}
}

func TestWrongSignaturesGiveNoProof(t *testing.T) {
	for algorithm, v := range vectors(t) {
		good := v.signature.Reveal()
		for name, signature := range map[string][]byte{
			"empty":     nil,
			"short":     good[1:],
			"padded":    slices.Concat([]byte{0}, good),
			"zeros":     make([]byte, len(good)),
			"ones":      bytes.Repeat([]byte{0xff}, len(good)),
			"first bit": flipped(good, 0),
			"last bit":  flipped(good, len(good)-1),
		} {
			if v.key.Prove(v.token, dsv.SecretOf(signature), vectorContext) != nil {
				t.Errorf("%s: %s is accepted", algorithm, name)
			}
		}
	}
}

func flipped(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= 1
	return b
}

func TestAProofCountsForNothingElse(t *testing.T) {
	for algorithm, v := range vectors(t) {
		for _, c := range []Context{{"other", vectorContext.Pass}, {vectorContext.Cluster, []byte("another pass")}} {
			if v.key.VerifyProof(v.token, v.Proof, c) {
				t.Errorf("%s: accepted for %q", algorithm, c)
			}
		}
		other := *v.token
		other.Unsigned = flipped(other.Unsigned, len(other.Unsigned)-2)
		if v.key.VerifyProof(&other, v.Proof, vectorContext) {
			t.Errorf("%s: accepted for another JWT", algorithm)
		}
		altered := [][]byte{nil, v.Proof[:len(v.Proof)-1], append(bytes.Clone(v.Proof), 0)}
		for at := 0; at < len(v.Proof); at += len(v.Proof) / 20 {
			altered = append(altered, flipped(v.Proof, at))
		}
		if i := slices.IndexFunc(altered, v.accepts); i >= 0 {
			t.Errorf("%s: altered proof %d is accepted", algorithm, i)
		}
	}
}

// Each of these proofs satisfies the equation, so only the check of the range refuses it.
func TestRSAResponsesOutOfRange(t *testing.T) {
	v := vectors(t)["RS384"] // Its modulus leaves room for z + N.
	k := v.key.scheme.(rsaScheme)
	zero := make([]byte, k.n.Size())
	challenge := v.key.challenger(v.token, vectorContext)(slices.Repeat([][]byte{zero}, rounds)...)

	shifted := bytes.Clone(v.Proof)
	first := shifted[sha256.Size:][:k.n.Size()]
	new(big.Int).Add(new(big.Int).SetBytes(first), k.public.N).FillBytes(first)

	for name, proof := range map[string][]byte{
		"0":     slices.Concat(challenge[:], bytes.Repeat(zero, rounds)),
		"N":     slices.Concat(challenge[:], bytes.Repeat(k.public.N.Bytes(), rounds)),
		"z + N": shifted,
	} {
		if v.accepts(proof) {
			t.Errorf("z = %s is accepted", name)
		}
	}
}

// One proof in 4,096 has a challenge of 0.
func TestRSAPowers(t *testing.T) {
	v := vectors(t)["RS256"]
	k := v.key.scheme.(rsaScheme)
	s, _ := residue(v.signature.Reveal(), k.n)
	for _, e := range []int64{0, 1, 2, 65535, exponent} {
		want := new(big.Int).Exp(new(big.Int).SetBytes(v.signature.Reveal()), big.NewInt(e), k.public.N)
		if new(big.Int).SetBytes(k.power(s, uint(e)).Bytes(k.n)).Cmp(want) != 0 {
			t.Errorf("s^%d is wrong", e)
		}
	}
}

type p256 = ecdsaScheme[*nistec.P256Point]

func TestECDSAPointsOffTheCurve(t *testing.T) {
	v := vectors(t)["ES256"]
	R, U, z := v.Proof[:65], v.Proof[65:130], v.Proof[130:]
	for name, p := range map[string][]byte{
		"off the curve":   flipped(R, 64),
		"infinity":        {0},
		"padded infinity": make([]byte, 65),
		"(0, 0)":          append([]byte{4}, make([]byte, 64)...),
	} {
		if v.accepts(slices.Concat(p, U, z)) || v.accepts(slices.Concat(R, p, z)) {
			t.Errorf("%s is accepted", name)
		}
	}
}

// With a challenge of 0, U = R and z = 1 satisfy the equation. So only the check in question refuses each case.
func TestECDSADegenerateProofs(t *testing.T) {
	v := vectors(t)["ES256"]
	k := v.key.scheme.(p256)
	order := elliptic.P256().Params().N
	one := big.NewInt(1)
	accepts := func(k scheme, d digest, R []byte, z *big.Int) bool {
		zero := func(...[]byte) (c [sha256.Size]byte) { return c }
		return k.verifyProof(d, slices.Concat(R, R, z.FillBytes(make([]byte, 32))), zero)
	}
	R := v.Proof[:65]
	if !accepts(k, v.token.digest(), R, one) {
		t.Fatal("the equation does not hold, so this test shows nothing")
	}
	if accepts(k, v.token.digest(), R, new(big.Int).Add(order, one)) {
		t.Error("a z above the order is accepted")
	}
	zeroX := crypt.Must(nistec.NewP256Point().SetBytes(append([]byte{2}, make([]byte, 32)...)))
	if accepts(k, v.token.digest(), zeroX.Bytes(), one) {
		t.Error("r = 0 is accepted")
	}

	// Under the key G, the digest -r puts T at infinity.
	generator := crypt.Must(ecdsa.ParseUncompressedPublicKey(elliptic.P256(), nistec.NewP256Point().SetGenerator().Bytes()))
	minusR := bigmod.NewNat().ExpandFor(k.order).Sub(k.reduce(R[1:33]), k.order)
	if accepts(crypt.Must(onCurve(generator, nistec.NewP256Point)), digest{sum: minusR.Bytes(k.order)}, R, one) {
		t.Error("T at infinity is accepted")
	}
}

func FuzzVerifyProof(f *testing.F) {
	all := vectors(f)
	for _, v := range all {
		f.Add(v.Proof)
	}
	f.Fuzz(func(t *testing.T, proof []byte) {
		for algorithm, v := range all {
			if v.accepts(proof) != bytes.Equal(proof, v.Proof) {
				t.Errorf("%s: wrong verdict", algorithm)
			}
		}
	})
}

func BenchmarkProof(b *testing.B) {
	for _, algorithm := range []string{"RS256", "ES256"} {
		v := vectors(b)[algorithm]
		b.Run(algorithm+"/prove", func(b *testing.B) {
			for b.Loop() {
				v.key.Prove(v.token, v.signature, vectorContext)
			}
		})
		b.Run(algorithm+"/verify", func(b *testing.B) {
			for b.Loop() {
				v.accepts(v.Proof)
			}
		})
	}
}
