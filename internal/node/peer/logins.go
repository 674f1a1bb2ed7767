package peer

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// These limit the revocation notes, and the accessors of such notes, in one message.
const (
	MaxNotes     = 128
	MaxAccessors = 4096
)

// maxNoteParts is how many notes and renewals one message may have together.
const maxNoteParts = MaxNotes * (2 + auth.MaxLinks)

// Logins is the part of a node that handles passes and child tokens. *login.Service implements it.
type Logins interface {
	// These answer the requests that the methods of Peers with the same names send.
	Endorse(context.Context, dsv.NodeID, *wire.Endorse) (*wire.Endorsement, error)
	EndorseRenewal(context.Context, dsv.NodeID, *wire.Renew) (*wire.Endorsement, error)
	PutNotes(context.Context, dsv.NodeID, *wire.Notes) (*wire.NoteCursor, error)
	ListNotes(context.Context, dsv.NodeID, *wire.NoteCursor) (*wire.NoteList, error)
	GetNotes(context.Context, dsv.NodeID, *wire.NoteList) (*wire.Notes, error)

	// NewestNote returns the cursor that this node sends in its Info, and OnNewestNote receives the cursor from another
	// member's Info. Neither blocks.
	NewestNote() *wire.NoteCursor
	OnNewestNote(from dsv.NodeID, newest *wire.NoteCursor)
	// LacksNotes reports whether this node has yet to fetch the revocation notes that the others had when it started.
	LacksNotes() bool
}

// LacksNotes reports whether this node may lack revocation notes. It must not count as in sync then, or an operator
// could go on to replace the disk with their last copy.
func (p *Peers) LacksNotes() bool {
	local := p.local.Load()
	return local != nil && local.Logins.LacksNotes()
}

// Endorse asks a member to sign a pass.
func (p *Peers) Endorse(ctx context.Context, to dsv.NodeID, q *wire.Endorse) (*wire.Endorsement, error) {
	answer := new(wire.Endorsement)
	return answer, p.exchange(ctx, to, kindEndorse, q, answer, 1)
}

// EndorseRenewal asks a member to sign a renewal.
func (p *Peers) EndorseRenewal(ctx context.Context, to dsv.NodeID, q *wire.Renew) (*wire.Endorsement, error) {
	answer := new(wire.Endorsement)
	return answer, p.exchange(ctx, to, kindRenew, q, answer, 1)
}

// PutNotes asks a member to store revocation notes, and returns when they are durable there.
func (p *Peers) PutNotes(ctx context.Context, to dsv.NodeID, notes *wire.Notes) error {
	return p.exchange(ctx, to, kindPutNotes, notes, new(wire.NoteCursor), 1)
}

// ListNotes asks a member which revocation notes it has stored after a cursor.
func (p *Peers) ListNotes(ctx context.Context, to dsv.NodeID, after *wire.NoteCursor) (*wire.NoteList, error) {
	answer := new(wire.NoteList)
	return answer, p.exchange(ctx, to, kindListNotes, after, answer, MaxAccessors)
}

// GetNotes asks a member for up to MaxNotes of the notes that it has listed.
func (p *Peers) GetNotes(ctx context.Context, to dsv.NodeID, q *wire.NoteList) (*wire.Notes, error) {
	answer := new(wire.Notes)
	return answer, p.exchange(ctx, to, kindGetNotes, q, answer, maxNoteParts)
}

// exchange sends a request, and decodes the response. elements limits the number of list elements in the response.
func (p *Peers) exchange(ctx context.Context, to dsv.NodeID, kind byte, q, answer proto.Message, elements int) error {
	resp, err := p.pool.Call(ctx, to, kind, wire.Marshal(q))
	if err == nil && wire.Unmarshal(resp, answer, elements) != nil {
		return errMessage
	}
	return err
}

// serveLogins answers a request of one of the kinds that Logins has a method for.
func serveLogins(ctx context.Context, logins Logins, from dsv.NodeID, kind byte, req []byte) ([]byte, error) {
	switch kind {
	case kindEndorse:
		return serveWith(ctx, from, req, new(wire.Endorse), logins.Endorse)
	case kindRenew:
		return serveWith(ctx, from, req, new(wire.Renew), logins.EndorseRenewal)
	case kindPutNotes:
		return serveWith(ctx, from, req, new(wire.Notes), logins.PutNotes)
	case kindListNotes:
		return serveWith(ctx, from, req, new(wire.NoteCursor), logins.ListNotes)
	}
	return serveWith(ctx, from, req, new(wire.NoteList), logins.GetNotes)
}

func serveWith[Q, A proto.Message](
	ctx context.Context, from dsv.NodeID, req []byte, q Q, handle func(context.Context, dsv.NodeID, Q) (A, error),
) ([]byte, error) {
	if wire.Unmarshal(req, q, MaxNotes) != nil {
		return nil, errMessage
	}
	answer, err := handle(ctx, from, q)
	if err != nil {
		return nil, err
	}
	return wire.Marshal(answer), nil
}
