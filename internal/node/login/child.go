package login

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// Child returns the text and the chain of a new child of an authenticated token. It contacts no other node.
func (s *Service) Child(parent *auth.Signer, link auth.Link) (dsv.Secret, *auth.Chain, error) {
	restore, err := s.lastRestore()
	if err != nil {
		return dsv.Secret{}, nil, err
	}
	chain, secret, err := parent.Child(restore, link)
	if err != nil {
		return dsv.Secret{}, nil, err
	}
	defer secret.Wipe()
	if chain.Pass != nil {
		chain = s.withoutStaleEndorsements(*chain)
	}
	return chain.Text(secret, s.member.Quorum.K), chain, nil
}

// withoutStaleEndorsements drops the signatures of stores that have been replaced. A token's text has room for only
// some signatures, and could otherwise keep the stale ones and lose those that count.
func (s *Service) withoutStaleEndorsements(chain auth.Chain) *auth.Chain {
	stores := s.partitions.SettledStores()
	pass := chain.Pass.Bytes()
	chain.Endorsements = slices.DeleteFunc(slices.Clone(chain.Endorsements), func(e auth.Endorsement) bool {
		for _, store := range stores {
			if e.SignedPassBy(store, s.member.ClusterID, pass) {
				return false
			}
		}
		return true
	})
	return auth.NewChain(chain)
}
