package issuer

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"maps"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/dsvault/dsv/internal/base/crypt"
)

// Claims are the payload of a JWT. A claim whose value is nil is left out.
type Claims map[string]any

// With returns a copy of c with some claims replaced.
func (c Claims) With(changes Claims) Claims {
	all := maps.Clone(c)
	maps.Copy(all, changes)
	return all
}

// Key signs JWTs, through a library that DSV does not use to verify them. Its fields may be changed.
type Key struct {
	ID        string
	Algorithm string
	Use       string // "sig", or "jwt-svid" in a SPIFFE bundle
	Private   crypto.Signer
	Header    map[jose.HeaderKey]any // further fields of the header
}

// NewKey draws a key for ES256, ES384 or an algorithm of RSA.
func NewKey(algorithm string) *Key {
	k := &Key{ID: rand.Text(), Algorithm: algorithm, Use: "sig"}
	switch algorithm {
	case "ES256":
		k.Private = crypt.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	case "ES384":
		k.Private = crypt.Must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))
	default:
		k.Private = crypt.Must(rsa.GenerateKey(rand.Reader, 2048))
	}
	return k
}

// Sign returns a JWT. Unless the claims say otherwise, it was issued now and lasts an hour.
func (k *Key) Sign(claims Claims) string {
	now := time.Now()
	all := Claims{"iat": now.Unix(), "exp": now.Add(time.Hour).Unix()}.With(claims)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	return k.SignPayload(crypt.Must(json.Marshal(all)))
}

// SignPayload returns a JWT with exactly this payload.
func (k *Key) SignPayload(payload []byte) string {
	key := jose.SigningKey{
		Algorithm: jose.SignatureAlgorithm(k.Algorithm),
		Key:       jose.JSONWebKey{Key: k.Private, KeyID: k.ID},
	}
	signer := crypt.Must(jose.NewSigner(key, &jose.SignerOptions{ExtraHeaders: k.Header}))
	return crypt.Must(crypt.Must(signer.Sign(payload)).CompactSerialize())
}

// JWKS returns the public halves of keys as a JSON Web Key Set.
func JWKS(keys ...*Key) string {
	set := jose.JSONWebKeySet{Keys: []jose.JSONWebKey{}}
	for _, k := range keys {
		set.Keys = append(set.Keys, jose.JSONWebKey{Key: k.Private.Public(), KeyID: k.ID, Algorithm: k.Algorithm, Use: k.Use})
	}
	return string(crypt.Must(json.Marshal(set)))
}
