package e2e

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// signer returns the token's signer for the cluster.
func (s *session) signer(c *cluster) *auth.Signer {
	return crypt.Must(auth.ParseSigner(c.ClusterID, s.cfg.Token.Reveal())) // Connect has read the token.
}

func (s *session) CreateChild(ctx context.Context, r dsv.ChildRequest) (dsv.Login, error) {
	if !r.Namespace.IsZero() {
		level, err := s.levelFor(ctx, format.ChildScope)
		if err != nil {
			return dsv.Login{}, err
		}
		if err := level.Require(format.ChildScope, "namespace"); err != nil {
			return dsv.Login{}, err
		}
	}
	keeps := e2e.Child{Roles: r.Roles, Verbs: r.Verbs, Namespace: r.Namespace}
	terms, err := agreed[e2e.ChildTerms](ctx, s, dsv.Namespace{}, post(e2e.PathChild, keeps))
	if err != nil {
		return dsv.Login{}, err
	}
	if terms.Narrowing.Namespace != r.Namespace {
		return dsv.Login{}, errAgreedMalformed
	}
	child := terms.Login
	expiry := request.ChildExpiry(r.Life, request.Micros(child.Expires.Time))
	chain, secret, err := s.signer(s.active.Load()).Child(terms.Restore, auth.Link{ExpiresMicros: expiry, Narrowing: terms.Narrowing})
	if err != nil {
		return dsv.Login{}, err
	}
	defer secret.Wipe()
	child.Token = chain.EndToEndText(secret)
	child.Accessor = chain.AccessorText()
	child.Expires = dsv.TimeOf(expiry)
	child.TTL = max(1, int64(math.Round(time.Until(child.Expires.Time).Seconds())))
	return child, nil
}

func (s *session) LookupChild(ctx context.Context, ref dsv.TokenRef) (id dsv.Identity, err error) {
	err = s.withTokenSession(ref, func(as *session, accessor string) (err error) {
		id, err = agreed[dsv.Identity](ctx, as, dsv.Namespace{}, post(e2e.PathLookup, e2e.Token{Accessor: accessor}))
		return err
	})
	return id, err
}

func (s *session) RevokeChild(ctx context.Context, ref dsv.TokenRef) error {
	return s.withTokenSession(ref, func(as *session, accessor string) error {
		return as.revoke(ctx, accessor)
	})
}

func (s *session) RevokeSelf(ctx context.Context) error { return s.revoke(ctx, s.accessor()) }

func (s *session) accessor() string {
	if s.author.Chain == nil {
		return s.name
	}
	return s.author.Chain.AccessorText()
}

// withTokenSession calls do with the accessor of a token, and with a session that may act for that token. The text of a
// token is never sent, so a token that is not a child of the client's gets a session of its own.
func (s *session) withTokenSession(ref dsv.TokenRef, do func(as *session, accessor string) error) error {
	switch {
	case (ref.Token.Len() == 0) == (ref.Accessor == ""):
		return request.ErrTokenRef
	case ref.Accessor != "":
		return do(s, ref.Accessor)
	case !bytes.HasPrefix(ref.Token.Reveal(), []byte(dsv.EndToEndPrefix)):
		return client.ErrNeedsGateway
	}
	cfg := s.cfg
	cfg.Token = ref.Token
	holders, err := s.transport.Connect(cfg)
	if err != nil {
		return request.ErrNoToken
	}
	defer holders.Close()
	other := holders.(*session)
	if _, err := s.signer(new(cluster)).ChainOf(other.accessor()); err == nil {
		return do(s, other.accessor())
	}
	if err = do(other, other.accessor()); dsv.KindOf(err) == dsv.KindUnauthenticated {
		return request.ErrNoToken
	}
	return err
}

// revoke sends a revocation note to all members. It succeeds once all but k-1 have it, so that any k members include
// one that has it.
func (s *session) revoke(ctx context.Context, accessor string) error {
	stored := false // by some member, in any try
	// A member that has the note of the client's own token refuses that token.
	hasNote := func(r *reply) bool {
		return r.succeeded() || stored && r.answered() && r.status == http.StatusUnauthorized
	}
	err := s.retry(ctx, func(c *cluster) error {
		note := e2e.Token{Accessor: accessor}
		signer := s.signer(c)
		if chain, err := signer.ChainOf(accessor); err == nil { // Otherwise the members report what is wrong.
			note.Revocation = signer.Revocation(chain)
		}
		m := post(e2e.PathRevoke, note)
		members := c.ranked(c.Members)
		need := len(members) - (c.Q.K - 1)
		got := s.gather(ctx, round{
			members: members,
			initial: len(members),
			send:    func(_ int, to member) *reply { return s.send(ctx, to, m).requireConfig(c) },
			done: func(got replies) bool {
				stored = stored || slices.ContainsFunc(got, (*reply).succeeded)
				return false // Each further member that has the note makes up for one that lies.
			},
			startGrace: func(got replies) bool { return lists.Count(got, hasNote) >= need || got.refusal(c.Q.K) != nil },
			grace:      extraWait,
		})
		if lists.Count(got, hasNote) >= need {
			return nil
		}
		return cmp.Or(got.refusal(c.Q.K), error(tooFew(members, got, need)))
	})
	if stored && isTransient(err) {
		unknown := *dsv.AsError(err)
		unknown.Kind, unknown.Code = dsv.KindUnknownOutcome, dsv.CodeOutcomeUnknown
		unknown.Detail += ". The token may work until the others have fetched the revocation"
		return &unknown
	}
	return err
}
