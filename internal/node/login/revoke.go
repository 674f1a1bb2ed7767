package login

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// Revoke revokes an authenticated pass or child, and all its children. by is the token itself or its parent. It
// succeeds once all but k-1 members have stored the note, so that every k holders or endorsers include one of them.
func (s *Service) Revoke(ctx context.Context, by *auth.Signer, chain *auth.Chain) error {
	if err := s.notes.checkRevocationQuota(chain); err != nil {
		return err
	}
	renewals, err := s.notes.renewalsOf(chain.Lineage())
	if err != nil {
		return err
	}
	err = s.broadcastNote(ctx, note{chain: chain, revocation: by.Revocation(chain), renewals: renewals}, "store the revocation")
	if e := dsv.AsError(err); e != nil && e.Have > 0 { // A retry would be refused by every node that has the note.
		e.Kind = dsv.KindUnknownOutcome
		e.Code = dsv.CodeOutcomeUnknown
		e.Detail += ". The token may keep working until the other nodes have fetched the revocation"
	}
	return err
}

// AcceptRevocation verifies and stores the note of an end-to-end client, which sends it to all members itself.
func (s *Service) AcceptRevocation(ctx context.Context, chain *auth.Chain, signature []byte) error {
	n := note{chain: chain, revocation: signature}
	_, err := s.PutNotes(ctx, s.member.Node, &wire.Notes{Notes: []*wire.Note{n.message()}})
	return err
}

// IsRevoked reports whether this node has a note that revokes a token or one of its ancestors.
func (s *Service) IsRevoked(chain *auth.Chain) bool { return s.notes.revokesAny(chain.Lineage()...) }

// MayBeRenewed reports whether a genuine token could still be valid through a renewal that this node has not seen. Such
// a token needs a note to be revoked, even if it seems to have expired.
func (s *Service) MayBeRenewed(chain *auth.Chain) bool {
	now := time.Now()
	for generation := range chain.Lineage() {
		token := chain.At(generation)
		if token.Lease.Renewable() && now.UnixMicro() >= horizon(token, s.notes.expiryOf(chain, generation)) {
			return false
		}
	}
	_, err := s.callerBySettings(chain, now)
	return err == nil && chain.HasLease() && s.verifySettled(chain) == nil
}

// checkRevocation is checkNote for a genuine revocation. It keeps only the token's own renewal, which decides how long
// the note stays. That renewal needs no endorsements, because it extends nothing, and a revocation must not fail
// because endorsers have lost their stores.
func (s *Service) checkRevocation(n note) (note, error) {
	generation := len(n.chain.Links)
	expiry := s.notes.expiryOf(n.chain, generation)
	n.renewals = slices.DeleteFunc(n.renewals, func(r auth.Renewal) bool { return r.Generation != generation })
	for _, r := range n.renewals {
		if err := s.checkRenewalRequest(n.chain, r); err != nil {
			return note{}, err
		}
		// A pass is the exception: this renewal replaces the stored one, from which a new member verifies that the pass
		// is genuine.
		if generation == 0 && len(s.signersOf(n.chain, s.settledNow(), r)) < s.member.Quorum.K {
			return note{}, errUnendorsed
		}
		expiry = r.ExpiresMicros
	}
	if time.Now().UnixMicro() >= horizon(n.chain.At(generation), expiry) {
		return note{}, errInvalidToken
	}
	return n, s.notes.checkRevocationQuota(n.chain)
}
