package login

import (
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// note is a signed statement that a pass or a child token was revoked, renewed, or both. It also carries the renewals
// of the token's ancestors, so that a member can verify it without any other note.
type note struct {
	chain      *auth.Chain
	revocation []byte         // a signature, or empty
	renewals   []auth.Renewal // at most one for each generation, the root's first
}

func parseNote(m *wire.Note) (note, error) {
	chain, err := auth.ParseChain(m.GetChain())
	if err != nil {
		return note{}, err
	}
	n := note{chain: chain, revocation: m.GetSignature()}
	for i, encoded := range m.GetRenewals() {
		r, err := chain.ParseRenewal(encoded)
		if err != nil || i > 0 && r.Generation <= n.renewals[i-1].Generation {
			return note{}, errInvalidToken
		}
		n.renewals = append(n.renewals, r)
	}
	if !n.revokes() && len(n.renewals) == 0 {
		return note{}, errInvalidToken
	}
	return n, nil
}

// parseRow reads the value of one of a note's rows.
func parseRow(value []byte) (note, error) {
	m := new(wire.Note)
	if wire.Unmarshal(value, m, 0) != nil {
		return note{}, state.ErrRow
	}
	n, err := parseNote(m)
	if err != nil {
		return note{}, state.ErrRow
	}
	return n, nil
}

func (n note) revokes() bool { return len(n.revocation) > 0 }

func (n note) message() *wire.Note {
	return &wire.Note{
		Chain:     []byte(n.chain.Encoded()),
		Signature: n.revocation,
		Renewals:  lists.Map(n.renewals, auth.Renewal.Bytes),
	}
}

// rows returns one row for the revocation and one for each renewal. Their keys differ, so concurrent writes can neither
// undo a revocation nor bring back an earlier expiry.
func (n note) rows() (rows []store.Row) {
	if n.revokes() {
		part := note{chain: n.chain, revocation: n.revocation}
		rows = append(rows, store.Row{Key: state.RevocationKey(n.chain.Accessor()), Value: wire.Marshal(part.message())})
	}
	for _, r := range n.renewals {
		part := note{chain: n.chain.UpTo(r.Generation), renewals: []auth.Renewal{r}}
		rows = append(rows, store.Row{Key: state.RenewalKey(part.chain.Accessor(), r.ExpiresMicros), Value: wire.Marshal(part.message())})
	}
	return rows
}

// horizon returns the time until which a token could be valid if it had one more renewal than this node knows of. Its
// notes are kept that long. renewedMicros is the expiry of its last known renewal, or 0.
func horizon(token auth.Link, renewedMicros int64) int64 {
	if !token.Lease.Renewable() {
		return token.ExpiresMicros
	}
	expiry := time.UnixMicro(max(token.ExpiresMicros, renewedMicros))
	return token.Lease.LatestExpiry(expiry.Add(jwt.Leeway))
}
