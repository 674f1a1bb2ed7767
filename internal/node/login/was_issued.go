package login

import (
	"github.com/dsvault/dsv/internal/access/auth"
)

// WasIssued reports whether this cluster once issued a token, whether or not it is still valid. staticKey is the public
// key of the static token at its root, if it has no pass. A pass is recognized as long as k of its signers still have
// the stores with which they signed it or its last renewal.
func (s *Service) WasIssued(signer *auth.Signer, staticKey []byte) bool {
	rootKey := staticKey
	if chain := signer.Chain; chain != nil && chain.Pass != nil {
		k := s.member.Quorum.K
		if len(chain.Endorsements) > k+auth.SpareEndorsements {
			return false
		}
		if signers, err := s.knownSigners(chain, s.settledNow(), nil); err != nil || len(signers) < k {
			return false
		}
		rootKey = chain.Pass.Key[:]
	}
	restore, err := s.lastRestore()
	if err == nil && restore != "" && signer.DescendsFrom(rootKey, restore) {
		return true
	}
	return signer.DescendsFrom(rootKey, "")
}
