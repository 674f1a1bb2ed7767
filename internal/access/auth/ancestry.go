package auth

import (
	"crypto/ed25519"
	"crypto/subtle"
)

// DescendsFrom reports whether the signer's token has the given public key, or is a descendant of that token which was
// signed for the given restore. It grants nothing: the token may be expired or revoked.
func (s *Signer) DescendsFrom(key []byte, restore string) bool {
	if len(key) != ed25519.PublicKeySize {
		return false
	}
	if s.Chain == nil {
		return subtle.ConstantTimeCompare(s.public[:], key) == 1
	}
	return s.Chain.verifyLinksFrom(Link{Key: [ed25519.PublicKeySize]byte(key)}, s.cluster, restore) == nil
}
