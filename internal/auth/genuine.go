package auth

import (
	"crypto/ed25519"
	"crypto/subtle"
)

// DescendsFrom reports whether the signer's token is the one with a public key, or a descendant of that which was
// signed for a restore. It grants nothing: the token may have expired, or be revoked.
func (s *Signer) DescendsFrom(key []byte, restore string) bool {
	if len(key) != ed25519.PublicKeySize {
		return false
	}
	if s.Chain == nil {
		return subtle.ConstantTimeCompare(s.public[:], key) == 1
	}
	return s.Chain.verifyLinksFrom(Link{Key: [ed25519.PublicKeySize]byte(key)}, s.cluster, restore) == nil
}
