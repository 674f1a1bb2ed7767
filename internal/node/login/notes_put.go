package login

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// broadcastNote sends a note to all members. It succeeds once all but k-1 have stored it, so that any k members include
// one that has it.
func (s *Service) broadcastNote(ctx context.Context, n note, action string) error {
	request := &wire.Notes{Settings: s.partitions.Tokens().Revision(), Notes: []*wire.Note{n.message()}}
	members := s.partitions.Config().Members
	q := quorum{need: len(members) - (s.member.Quorum.K - 1), want: len(members), action: action}
	_, err := callQuorum(ctx, members, q, func(callCtx context.Context, member dsv.NodeID) (struct{}, error) {
		if member != s.member.Node {
			return struct{}{}, s.peers.PutNotes(callCtx, member, request)
		}
		_, err := s.PutNotes(ctx, member, request) // Never cut short, since the caller will come back to this node.
		return struct{}{}, err
	})
	return err
}

// PutNotes verifies and stores notes. It succeeds only if all of them are now in effect on this node.
func (s *Service) PutNotes(ctx context.Context, _ dsv.NodeID, q *wire.Notes) (*wire.NoteCursor, error) {
	refused, err := s.acceptNotes(ctx, q)
	if err != nil {
		return nil, err
	}
	if len(refused) > 0 {
		return nil, refused[0]
	}
	return s.notes.newest(), nil
}

// acceptNotes stores what is genuine and new in some notes, and returns why it has refused others.
func (s *Service) acceptNotes(ctx context.Context, q *wire.Notes) (refused []error, _ error) {
	if err := s.partitions.AwaitSettings(ctx, q.GetSettings()); err != nil {
		return nil, err
	}
	var accepted []note
	for _, m := range q.GetNotes() {
		n, err := parseNote(m)
		if err == nil {
			n, err = s.checkNote(ctx, n)
		}
		if err != nil {
			refused = append(refused, err)
			continue
		}
		accepted = append(accepted, n)
	}
	return refused, s.notes.add(ctx, accepted)
}

// checkNote returns the part of a note that is to be stored. Each part needs the signature of a genuine token, so no
// member can revoke or renew a token that it was not shown, or fill the stores of the others.
func (s *Service) checkNote(ctx context.Context, n note) (note, error) {
	carried := n.renewals
	if slices.ContainsFunc(carried, func(r auth.Renewal) bool { return len(r.Endorsements) > s.member.Quorum.K+auth.SpareEndorsements }) {
		return note{}, errInvalidToken
	}
	n.renewals = slices.DeleteFunc(slices.Clone(carried), func(r auth.Renewal) bool {
		return !s.notes.lacks(n.chain.Lineage()[r.Generation], noteState{renewedMicros: r.ExpiresMicros})
	})
	if len(n.renewals) == 0 && (!n.revokes() || s.IsRevoked(n.chain)) {
		return note{}, nil
	}
	if n.revokes() && !s.partitions.Tokens().VerifyRevocation(s.member.ClusterID, n.chain, n.revocation) {
		return note{}, errInvalidToken
	}
	if err := s.verifySettled(n.chain, carried...); err != nil {
		return note{}, err
	}
	if _, err := s.callerBySettings(n.chain, time.Now()); err != nil {
		return note{}, err
	}
	if n.revokes() {
		return s.checkRevocation(n)
	}
	return s.checkRenewals(ctx, n)
}
