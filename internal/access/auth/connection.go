package auth

import (
	"crypto/ed25519"
	"encoding/base64"
	"runtime"
	"slices"
)

// Key returns a copy of the token's key, with which an end-to-end client connects.
func (s *Signer) Key() ed25519.PrivateKey {
	defer runtime.KeepAlive(s)
	return slices.Clone(s.key)
}

// Name returns the public text by which an end-to-end client names its token: the id, or the chain in base64url.
func (s *Signer) Name() string {
	if s.Chain == nil {
		return s.ID
	}
	return base64.RawURLEncoding.EncodeToString([]byte(s.Chain.Encoded()))
}

// SignerOf is ParseSigner for a client that has given a [Signer.Name], and has proved that it has a key. The result
// lacks the private key, so it can be authenticated, and must not be asked to sign.
func SignerOf(cluster, name string, key ed25519.PublicKey) (*Signer, error) {
	s := &Signer{ID: name, cluster: cluster, public: [ed25519.PublicKeySize]byte(key)}
	if IsID(name) {
		return s, nil
	}
	encoded, err := base64.RawURLEncoding.Strict().DecodeString(name)
	if err != nil {
		return nil, errInvalidToken
	}
	s.Chain, err = ParseChain(encoded)
	if err != nil || s.Chain.last().Key != s.public {
		return nil, errInvalidToken
	}
	s.ID = s.Chain.RootID()
	return s, nil
}
