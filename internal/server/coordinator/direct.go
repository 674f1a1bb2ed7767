package coordinator

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/direct"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/request"
	"github.com/dsvault/dsv/internal/server/health"
	"github.com/dsvault/dsv/internal/server/replica"
)

// Direct is the request of an end-to-end client, which compares the answers of several members itself. So this node
// asks no other, and cannot sign for the caller.
type Direct struct {
	Caller string            // see auth.Signer.Name
	Key    ed25519.PublicKey // of the connection
	Floor  int64             // an offset that a read waits for, or else for a barrier

	// These say what state the answer comes from.
	Config   [sha256.Size]byte
	Snapshot *meta.Head // nil unless the answer comes from a snapshot of one partition
}

var errOrdinaryToken = dsv.E(dsv.KindDenied, dsv.CodeAdministration,
	"this is no end-to-end token: use it without a fingerprint, or get one from dsvctl token create")

// AuthenticateDirect is Authenticate for an end-to-end client. It tells the trail of a genuine token that it refuses.
func (c *Coordinator) AuthenticateDirect(ctx context.Context, d *Direct, trail *audit.Trail) (*Session, error) {
	if d.Snapshot == nil {
		d.Config = c.rep.Config().Sum
	}
	if err := c.rep.Health().CanAuthenticate(); err != nil {
		return nil, err
	}
	signer, err := auth.SignerOf(c.rep.ClusterID(), d.Caller, d.Key)
	if err != nil {
		return nil, Unauthenticated(unknownToken)
	}
	caller, err := c.callerOf(ctx, signer, signer.Chain)
	if err == nil && caller.EndToEnd {
		return &Session{Caller: caller, Signer: signer, Protected: c.rep.Protected(), Direct: d, rep: c.rep}, nil
	}
	trail.Describe(audit.Entry{Caller: c.refusedSigner(signer)})
	if dsv.KindOf(err) == dsv.KindUnauthenticated {
		err = Unauthenticated(c.explainSigner(signer))
	}
	return nil, cmp.Or(c.rep.Health().Refusal(health.TokensUnread), err, error(errOrdinaryToken))
}

// Configs returns all CONFIGs up to the active one, as meta.ReadChain reads them. They are public.
func (c *Coordinator) Configs() ([][]byte, error) {
	all, err := replica.Read(c.rep, control.Configs)
	return meta.WriteChain(all), err
}

// Holder serves the messages of package direct. Its session is that of an end-to-end client.
type Holder struct {
	c *Coordinator
	s *Session
}

// Holder returns this node as it serves a session of AuthenticateDirect.
func (c *Coordinator) Holder(s *Session) Holder { return Holder{c, s} }

var errTooManyQuestions = request.BatchTooLarge(fmt.Sprintf("ask about more than %d secrets", direct.MaxQuestions))

// Rights returns the caller's verbs on each name.
func (h Holder) Rights(ctx context.Context, names []direct.Name) ([]auth.Verb, error) {
	if len(names) > direct.MaxQuestions {
		return nil, errTooManyQuestions
	}
	end, err := h.c.Turn(ctx, h.s)
	if err != nil {
		return nil, err
	}
	defer end()
	verbs := make([]auth.Verb, len(names))
	for i, name := range names {
		path, err := name.Path()
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		for rest := auth.Verb(auth.SecretVerbs); rest != 0; rest &= rest - 1 {
			if verb := rest & -rest; h.s.Can(onMetadata(verb, path)) {
				verbs[i] |= verb
			}
		}
	}
	return verbs, nil
}
