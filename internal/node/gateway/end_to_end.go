package gateway

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/holder"
	"github.com/dsvault/dsv/internal/node/login"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/repair"
)

// EndToEndRequest is the request of an end-to-end client, which compares the responses of several members itself. So this
// node asks no other node, and cannot sign for the caller.
type EndToEndRequest struct {
	Caller    string            // the public name of its token: the id, or the chain
	Key       ed25519.PublicKey // of the connection
	MinOffset int64             // a read waits until this offset is applied, or else for a barrier

	// The gateway sets these, to tell the client which state the response comes from.
	ConfigSum [sha256.Size]byte
	Snapshot  *meta.Head // nil unless the answer comes from a snapshot of one partition
}

var errOrdinaryToken = dsv.E(dsv.KindDenied, dsv.CodeAdministration,
	"this is not an end-to-end token: use it without a fingerprint, or get one from dsvctl token create")

// EndToEnd serves end-to-end clients, which send each request to several members themselves.
type EndToEnd struct {
	member     replica.Member
	log        *commitlog.Log
	health     *health.Monitor
	db         *replica.Database
	partitions *replica.Partitions
	appender   *replica.Appender
	shards     *replica.Shards
	freshness  *replica.Freshness
	clock      *replica.LogClock

	authn        *Authenticator
	secrets      *Secrets
	logins       *Logins
	loginService *login.Service
	holder       *holder.Holder
	runner       *txn.Runner
	repair       *repair.Repairer
	timeout      time.Duration // of one request
}

func newEndToEnd(cfg Config, authn *Authenticator, secrets *Secrets, logins *Logins) *EndToEnd {
	return &EndToEnd{
		member:     cfg.Member,
		log:        cfg.Log,
		health:     cfg.Health,
		db:         cfg.Database,
		partitions: cfg.Partitions,
		appender:   cfg.Appender,
		shards:     cfg.Shards,
		freshness:  cfg.Freshness,
		clock:      cfg.Clock,

		authn:        authn,
		secrets:      secrets,
		logins:       logins,
		loginService: cfg.Logins,
		holder:       cfg.Holder,
		runner:       cfg.Runner,
		repair:       cfg.Repair,
		timeout:      cfg.Timeout,
	}
}

// Authenticate is [Authenticator.Authenticate] for an end-to-end client. If it refuses a genuine token, it names the
// token in the request's audit record.
func (e *EndToEnd) Authenticate(ctx context.Context, d *EndToEndRequest, recorder *audit.Recorder) (*Session, error) {
	if d.Snapshot == nil {
		d.ConfigSum = e.partitions.Config().Sum
	}
	if err := e.health.CanAuthenticate(); err != nil {
		return nil, err
	}
	signer, err := auth.SignerOf(e.member.ClusterID, d.Caller, d.Key)
	if err != nil {
		return nil, Unauthenticated(unknownTokenDetail)
	}
	caller, err := e.authn.callerOf(ctx, signer, signer.Chain)
	if err == nil && caller.EndToEnd {
		return &Session{Caller: caller, Signer: signer, Protected: e.partitions.Protected(), EndToEnd: d, db: e.db, partitions: e.partitions}, nil
	}
	recorder.Annotate(audit.Entry{Caller: e.authn.refusedSigner(signer)})
	if dsv.KindOf(err) == dsv.KindUnauthenticated {
		err = Unauthenticated(e.authn.explainSigner(signer))
	}
	return nil, cmp.Or(e.health.Refusal(health.TokensUnread), err, error(errOrdinaryToken))
}

// Configs returns all CONFIGs up to the active one, as meta.ReadChain reads them. They are public.
func (e *EndToEnd) Configs() ([][]byte, error) {
	all, err := replica.Read(e.db, control.Configs)
	return meta.WriteChain(all), err
}

// EndToEndSession serves the messages of package protocol/e2e for one end-to-end client.
type EndToEndSession struct {
	server  *EndToEnd
	session *Session
}

// For returns what serves a session from Authenticate.
func (e *EndToEnd) For(s *Session) EndToEndSession { return EndToEndSession{e, s} }

var errTooManyQueries = request.BatchTooLarge(fmt.Sprintf("ask about more than %d secrets", e2e.MaxReadQueries))

// Rights returns the caller's verbs on each name.
func (h EndToEndSession) Rights(ctx context.Context, names []e2e.Name) ([]auth.Verb, error) {
	if len(names) > e2e.MaxReadQueries {
		return nil, errTooManyQueries
	}
	release, err := h.server.secrets.AcquireCPU(ctx, h.session)
	if err != nil {
		return nil, err
	}
	defer release()
	verbs := make([]auth.Verb, len(names))
	for i, name := range names {
		path, err := name.Path()
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		for rest := auth.Verb(auth.SecretVerbs); rest != 0; rest &= rest - 1 {
			if verb := rest & -rest; h.session.Can(onMetadata(verb, path)) {
				verbs[i] |= verb
			}
		}
	}
	return verbs, nil
}
