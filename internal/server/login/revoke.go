package login

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/server/peer"
	"github.com/dsvault/dsv/internal/wire"
)

// Revoke ends an authenticated pass or child, and all its children. by is the token itself or its parent. It succeeds
// once all but k-1 members have stored the note, so that every k holders include one of them.
func (s *Service) Revoke(ctx context.Context, by *auth.Signer, chain *auth.Chain) error {
	if err := s.notes.roomFor(chain); err != nil {
		return err
	}
	request := &wire.Notes{
		Settings: s.rep.Tokens().Revision(),
		Notes:    []*wire.Note{{Chain: []byte(chain.Encoded()), Signature: by.Revocation(chain)}},
	}
	members := s.rep.Config().Members
	q := quorum{need: len(members) - (s.rep.Quorum().K - 1), want: len(members), verb: "store the revocation"}
	_, err := askAll(ctx, members, q, func(whileNeeded context.Context, member dsv.NodeID) (struct{}, error) {
		if member != s.rep.Node() {
			return struct{}{}, s.peers.PutNotes(whileNeeded, member, request)
		}
		_, err := s.PutNotes(ctx, member, request) // This node is waited for, since the caller comes back to it.
		return struct{}{}, err
	})
	if e := dsv.AsError(err); e != nil && e.Have > 0 { // A second try would be refused wherever the note is.
		e.Kind = dsv.KindUnknownOutcome
		e.Code = dsv.CodeOutcomeUnknown
		e.Detail += ". The token may work until the others have fetched the revocation from those"
	}
	return err
}

// HasNote reports whether this node has a note that revokes a token or one of its ancestors.
func (s *Service) HasNote(chain *auth.Chain) bool { return s.notes.hasAny(chain.Lineage()...) }

// PutNotes verifies and stores notes. It fails unless this node refuses all their tokens from now on.
func (s *Service) PutNotes(ctx context.Context, _ dsv.NodeID, q *wire.Notes) (*wire.NoteCursor, error) {
	refused, err := s.takeNotes(ctx, q)
	if err != nil {
		return nil, err
	}
	if len(refused) > 0 {
		return nil, refused[0]
	}
	return s.notes.newest(), nil
}

// takeNotes stores the notes that are genuine and new, and returns why it has refused others.
func (s *Service) takeNotes(ctx context.Context, q *wire.Notes) (refused []error, _ error) {
	if err := peer.AwaitSettings(ctx, s.rep, q.GetSettings()); err != nil {
		return nil, err
	}
	var taken []note
	for _, m := range q.GetNotes() {
		n, err := parseNote(m)
		if err == nil && s.HasNote(n.chain) {
			continue
		}
		if err == nil {
			err = s.checkNote(n)
		}
		if err != nil {
			refused = append(refused, err)
			continue
		}
		taken = append(taken, n)
	}
	return refused, s.notes.add(ctx, taken)
}

// checkNote accepts only a note that a valid token or its parent has signed. So no member can revoke a token unless it
// was shown one of the two, or fill the stores of the others.
func (s *Service) checkNote(n note) error {
	if !s.rep.Tokens().VerifyRevocation(s.rep.ClusterID(), n.chain, n.signature) {
		return errEnded
	}
	if err := s.verifySettled(n.chain); err != nil {
		return err
	}
	if _, err := s.callerOf(n.chain); err != nil && !s.HasNote(n.chain) {
		return err
	}
	return s.notes.roomFor(n.chain)
}
