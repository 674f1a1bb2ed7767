package login

import (
	"cmp"
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// maxLookups limits a gateway's concurrent lookups of renewals, for each binding or static token.
const maxLookups = 4

// Renew extends an authenticated token that has a lease, and returns its new expiry. increment is the requested
// extension, or 0. An expiry never moves back. After an error, the token has either the old expiry or the new one.
func (s *Service) Renew(ctx context.Context, token *auth.Signer, increment time.Duration) (expiresMicros int64, _ error) {
	chain := token.Chain
	generation := len(chain.Links)
	// A renewal that this node already has is repeated, because an earlier attempt may have reached too few members.
	expiresMicros = max(chain.Lease().NextExpiry(time.Now(), increment), s.notes.expiryOf(chain, generation))
	if expiresMicros == chain.ExpiresMicros() {
		return expiresMicros, nil
	}
	if err := s.notes.checkRenewalQuota(chain, generation); err != nil {
		return 0, err
	}
	release, err := s.renewing.Acquire(ctx, rootOf(chain), 1, maxIssuing)
	if err != nil {
		return 0, errBusy
	}
	defer release()
	renewal, err := s.withEndorsements(ctx, chain, token.Renewal(expiresMicros))
	if err != nil {
		return 0, err
	}
	ofAncestors, err := s.notes.renewalsOf(chain.Lineage()[:generation])
	if err != nil {
		return 0, err
	}
	return expiresMicros, s.broadcastNote(ctx, note{chain: chain, renewals: append(ofAncestors, renewal)}, "store the renewal")
}

// withEndorsements returns a renewal with new endorsements of at least k members.
func (s *Service) withEndorsements(ctx context.Context, chain *auth.Chain, r auth.Renewal) (_ auth.Renewal, err error) {
	r.Endorsements = nil
	request := &wire.Renew{
		Settings: s.partitions.Tokens().Revision(),
		Chain:    []byte(chain.UpTo(r.Generation).Encoded()),
		Renewal:  r.Bytes(),
	}
	call := func(ctx context.Context, member dsv.NodeID) (*wire.Endorsement, error) {
		if member == s.member.Node {
			return s.EndorseRenewal(ctx, member, request)
		}
		return s.peers.EndorseRenewal(ctx, member, request)
	}
	r.Endorsements, err = s.collectEndorsements(ctx, "confirm the renewal", proof.Renewal, r.SignedBytes(chain), call)
	return r, err
}

// EndorseRenewal signs a renewal only while its token and all ancestors are valid on this node. So no token that has
// expired or was revoked gets k endorsements.
func (s *Service) EndorseRenewal(ctx context.Context, _ dsv.NodeID, q *wire.Renew) (*wire.Endorsement, error) {
	chain, err := auth.ParseChain(q.GetChain())
	if err != nil {
		return nil, err
	}
	r, err := chain.ParseRenewal(q.GetRenewal())
	if err != nil {
		return nil, err
	}
	if err := s.partitions.AwaitSettings(ctx, q.GetSettings()); err != nil {
		return nil, err
	}
	if _, err := s.authenticateLocally(ctx, chain); err != nil {
		return nil, err
	}
	if err := cmp.Or(s.checkRenewalRequest(chain, r), s.notes.checkRenewalQuota(chain, r.Generation)); err != nil {
		return nil, err
	}
	return &wire.Endorsement{Signature: s.identity.EndorseRenewal(r.SignedBytes(chain))}, nil
}

// checkRenewalRequest returns nil if the token itself has signed its renewal, and the new expiry is no later than one
// renewal made now could reach.
func (s *Service) checkRenewalRequest(chain *auth.Chain, r auth.Renewal) error {
	switch {
	case !r.SignedByToken(s.member.ClusterID, chain):
		return errInvalidToken
	case r.ExpiresMicros > chain.At(r.Generation).Lease.LatestExpiry(time.Now().Add(jwt.Leeway)):
		return unavailable("the renewal is longer than the token allows: compare the clocks of the nodes")
	}
	return nil
}

// checkRenewals is checkNote for a genuine chain that is not revoked. If the endorsers of a renewal have got new
// stores, it asks for new endorsements. Otherwise a new disk could not learn of a renewal that all other members honor.
func (s *Service) checkRenewals(ctx context.Context, n note) (note, error) {
	accepted := note{chain: n.chain}
	for _, r := range n.renewals {
		now := time.Now().UnixMicro()
		if now >= horizon(n.chain.At(r.Generation), r.ExpiresMicros) {
			return note{}, errInvalidToken
		}
		err := cmp.Or(s.checkRenewalRequest(n.chain, r), s.notes.checkRenewalQuota(n.chain, r.Generation))
		switch {
		case err != nil, s.isEndorsed(n.chain, r):
		case now >= r.ExpiresMicros:
			err = errInvalidToken
		default:
			r, err = s.withEndorsements(ctx, n.chain, r)
		}
		if err != nil {
			return note{}, err
		}
		accepted.renewals = append(accepted.renewals, r)
	}
	return accepted, nil
}

// isEndorsed reports whether the active stores of k members have signed a renewal.
func (s *Service) isEndorsed(chain *auth.Chain, r auth.Renewal) bool {
	hasSigned := func(store dsv.StoreID) bool { return r.EndorsedBy(store, s.member.ClusterID, chain) }
	return len(s.signersBy(s.settledNow(), hasSigned)) == s.member.Quorum.K
}

// lookUpRenewals asks at least k members for their notes on a chain, and stores them. Any k members include one that
// has each successful renewal, so a gateway that missed a renewal does not refuse a valid token.
func (s *Service) lookUpRenewals(ctx context.Context, chain *auth.Chain) error {
	if _, err := s.callerBySettings(chain, time.Now()); err != nil || s.IsRevoked(chain) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	release, err := s.lookingUp.Acquire(ctx, rootOf(chain), 1, maxLookups)
	if err != nil {
		return errBusy
	}
	defer release()
	request := &wire.NoteList{Accessors: lists.Map(chain.Lineage(), func(a auth.Accessor) []byte { return a[:] })}
	members := s.partitions.Config().Members
	q := quorum{need: s.member.Quorum.K, want: len(members), action: "tell whether the token was renewed"}
	_, err = callQuorum(ctx, members, q, func(callCtx context.Context, member dsv.NodeID) (struct{}, error) {
		if member == s.member.Node {
			return struct{}{}, nil
		}
		return struct{}{}, s.lookUpAt(callCtx, member, request)
	})
	return err
}

// lookUpAt fetches and stores the requested notes of one member. It fails if this node cannot accept one of them yet,
// so that the member is not counted as having no renewal.
func (s *Service) lookUpAt(ctx context.Context, member dsv.NodeID, request *wire.NoteList) error {
	found, err := s.peers.GetNotes(ctx, member, request)
	if err != nil {
		return err
	}
	refused, err := s.acceptNotes(ctx, found)
	for _, refusal := range refused {
		if refusal != errUnendorsed && dsv.KindOf(refusal) != dsv.KindUnauthenticated {
			return refusal
		}
	}
	return err
}

// ExpiryOf returns when a token expires unless it is renewed: the earliest of its own expiry and those of its
// ancestors, as far as this node knows them.
func (s *Service) ExpiryOf(chain *auth.Chain) int64 {
	expiry := chain.HardExpiresMicros()
	for generation := range chain.Lineage() {
		if chain.At(generation).Lease.Renewable() {
			expiry = min(expiry, s.notes.expiryOf(chain, generation))
		}
	}
	return expiry
}
