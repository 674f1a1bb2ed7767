package jwt

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"github.com/go-jose/go-jose/v4"
)

// Limits of a key set.
const (
	MaxKeySet = 512 << 10 // bytes
	MaxKeys   = 128
)

// The values of the field "use" that mark a key for JWTs.
const (
	UseSignature = "sig"      // A key without the field has this use.
	UseSVID      = "jwt-svid" // in a SPIFFE bundle
)

// KeySet has the keys of one issuer.
type KeySet struct {
	Keys     []*Key
	Unusable map[string]error // by key id: why a key was left out
}

// ParseKeySet reads a JSON Web Key Set, a SPIFFE bundle, or public keys and certificates in PEM. It keeps the keys
// for one use. A key that cannot be used does not spoil the others. The set may be empty: that is how an issuer
// withdraws all keys.
func ParseKeySet(text []byte, use string) (KeySet, error) {
	if len(text) > MaxKeySet {
		return KeySet{}, fmt.Errorf("the key set is larger than %d bytes", MaxKeySet)
	}
	text = bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\ufeff")))
	all, err := readPEM(text, use)
	if err == nil && len(all) == 0 {
		all, err = readJWKS(text)
	}
	if err != nil {
		return KeySet{}, err
	}
	if len(all) > MaxKeys {
		return KeySet{}, fmt.Errorf("the key set has more than %d keys", MaxKeys)
	}
	set := KeySet{Unusable: map[string]error{}}
	for _, jwk := range all {
		key, err := newKey(jwk, use)
		if err != nil {
			set.Unusable[jwk.KeyID] = err
			continue
		}
		set.Keys = append(set.Keys, key)
	}
	return set, nil
}

// readJWKS reads the keys one by one, and keeps only the id of one that the library refuses.
func readJWKS(text []byte) (all []jose.JSONWebKey, _ error) {
	var document struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if json.Unmarshal(text, &document) != nil || document.Keys == nil {
		return nil, errors.New(`the key set is neither a JSON object with a list "keys" nor PEM`)
	}
	for _, raw := range document.Keys {
		var jwk jose.JSONWebKey
		if jwk.UnmarshalJSON(raw) != nil {
			var named struct{ Kid string }
			_ = json.Unmarshal(raw, &named)
			jwk = jose.JSONWebKey{KeyID: named.Kid}
		}
		all = append(all, jwk)
	}
	return all, nil
}

// readPEM returns the keys of all PEM blocks. They have no id, and so fit every JWT of their algorithm.
func readPEM(text []byte, use string) (all []jose.JSONWebKey, _ error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		key, err := publicKeyOf(block)
		if err != nil {
			return nil, fmt.Errorf("PEM block %d of the key set: %w", len(all)+1, err)
		}
		all = append(all, jose.JSONWebKey{Key: key, Use: use})
	}
	return all, nil
}

func publicKeyOf(block *pem.Block) (any, error) {
	switch block.Type {
	case "PUBLIC KEY":
		return x509.ParsePKIXPublicKey(block.Bytes)
	case "RSA PUBLIC KEY":
		return x509.ParsePKCS1PublicKey(block.Bytes)
	case "CERTIFICATE":
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		return certificate.PublicKey, nil
	}
	return nil, fmt.Errorf("its type is %.32q, and only public keys and certificates belong here", block.Type)
}

// ParseKey reads what [Key.DER] has. The key has no id, and so fits every JWT of its algorithms.
func ParseKey(der []byte) (*Key, error) {
	public, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		return nil, err
	}
	return newKey(jose.JSONWebKey{Key: public}, UseSignature)
}

func newKey(jwk jose.JSONWebKey, use string) (_ *Key, err error) {
	implied := jwk.Use == "" && use == UseSignature
	if jwk.Use != use && !implied {
		return nil, fmt.Errorf("its use is %.16q, not %q", jwk.Use, use)
	}
	k := &Key{ID: jwk.KeyID}
	switch public := jwk.Key.(type) {
	case *rsa.PublicKey:
		k.scheme, k.algorithms, err = newRSA(public)
	case *ecdsa.PublicKey:
		k.scheme, k.algorithms, err = newECDSA(public)
	case nil:
		err = errors.New("it is damaged, too large, or of an unknown type")
	default:
		err = errors.New("it is no public key of RSA or ECDSA")
	}
	if err != nil {
		return nil, err
	}
	if jwk.Algorithm != "" {
		if !slices.Contains(k.algorithms, jwk.Algorithm) {
			return nil, fmt.Errorf("it is for the algorithm %.16q", jwk.Algorithm)
		}
		k.algorithms = []string{jwk.Algorithm}
	}
	der, err := x509.MarshalPKIXPublicKey(jwk.Key)
	if err != nil {
		return nil, err
	}
	k.DER = der
	k.Fingerprint = sha256.Sum256(der)
	return k, nil
}
