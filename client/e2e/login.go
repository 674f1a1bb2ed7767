package e2e

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"math"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

// extraEndorsementWait is how long a login waits for more endorsements than k.
const extraEndorsementWait = 100 * time.Millisecond

var errSignature = dsv.LoginRefused(dsv.Fault{Code: dsv.ReasonSignature, Detail: "the JWT's signature was not made by its issuer"})

// Login does what a gateway does in an ordinary login. The JWT's signature and the pass's secret stay in this process.
func (s *session) Login(ctx context.Context, r dsv.LoginRequest) (dsv.Login, client.Holders, error) {
	t, signature, err := jwt.Parse(r.JWT.Reveal())
	if err != nil {
		return dsv.Login{}, nil, err
	}
	defer signature.Wipe()
	fresh := auth.NewToken()
	defer fresh.Secret.Wipe()
	l := &login{
		s:         s.successor(fresh.Key()),
		id:        rand.Text(),
		request:   e2e.Login{Issuer: r.Issuer, Binding: r.Binding, UnsignedJWT: string(t.Unsigned)},
		jwt:       t,
		signature: signature,
		passKey:   fresh.Public(),
	}
	if err := l.s.retry(ctx, func(c *cluster) error { return l.try(ctx, c) }); err != nil {
		l.s.Close()
		return dsv.Login{}, nil, withRequestID(err, l.id)
	}
	made := l.terms.Login
	made.Token = l.chain.EndToEndText(fresh.Secret)
	made.Accessor = l.chain.AccessorText()
	made.Expires = dsv.TimeOf(l.chain.ExpiresMicros())
	made.TTL = max(1, int64(math.Round(time.Until(made.Expires.Time).Seconds())))
	tokenCopy := bytes.Clone(made.Token.Reveal()) // The caller may wipe its copy.
	l.s.setToken(dsv.SecretOf(tokenCopy), crypt.Must(auth.ParseSigner("", tokenCopy)))
	return made, l.s, nil
}

// login is the state of one login, across all its tries.
type login struct {
	s         *session // connects with the key of the pass
	id        string   // of all its requests
	request   e2e.Login
	jwt       *jwt.Token
	signature dsv.Secret
	passKey   [ed25519.PublicKeySize]byte
	polls     int // the number of rounds that have requested the terms

	// Each step sets one of these.
	issuerKey *jwt.Key
	terms     e2e.LoginTerms
	chain     *auth.Chain
}

func (l *login) try(ctx context.Context, c *cluster) error {
	if l.issuerKey == nil {
		if err := l.findKey(ctx, c); err != nil {
			return err
		}
	}
	if err := l.agreeOnTerms(ctx, c); err != nil {
		return err
	}
	return l.collectEndorsements(ctx, c)
}

func (l *login) post(path string, q e2e.Login) message {
	return message{target: path, body: e2e.Encode(q), id: l.id}
}

// withProof returns the request with a proof that the client has the JWT's signature. The proof is valid only for
// boundTo.
func (l *login) withProof(c *cluster, boundTo []byte) e2e.Login {
	q := l.request
	q.Key = l.issuerKey.Fingerprint[:]
	q.Proof = l.issuerKey.Prove(l.jwt, l.signature, jwt.Context{Cluster: c.ClusterID, Pass: boundTo})
	return q
}

// findKey finds an issuer key that k members name and that verifies the JWT. The signature is never checked against any
// other key, since a lying member could choose one that leaks information about the signature.
func (l *login) findKey(ctx context.Context, c *cluster) error {
	m := l.post(e2e.PathLoginKeys, l.request)
	members := c.ranked(c.Members)
	votes := map[string]int{}
	got := l.s.gather(ctx, round{
		members: members,
		initial: c.Q.K,
		send:    func(_ int, to member) *reply { return l.s.send(ctx, to, m).requireConfig(c) },
		done: func(got replies) bool {
			l.countKeys(got[len(got)-1], votes, c.Q.K)
			return l.issuerKey != nil || got.showOtherConfig(c)
		},
		// An honest member may lack the newest key, so lying members must not be able to end the round by agreeing with
		// it.
		startGrace: func(got replies) bool { return len(got.largestEqualSet()) >= c.Q.K },
		grace:      extraWait,
	})
	refused := got.refusal(c.Q.K)
	answers := got.where((*reply).succeeded)
	switch {
	case l.issuerKey != nil:
		return nil
	case refused != nil:
		return refused
	case len(answers) < c.Q.K:
		return tooFew(members, got, c.Q.K)
	case !l.request.Refetch:
		l.request.Refetch = true
		return errRetryNow
	case len(answers.largestEqualSet()) >= c.Q.K:
		return errSignature
	}
	return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "the nodes know different keys of the issuer: try again, or run dsvctl status")
}

// countKeys gives each key in a reply one vote, and tries those that reach k.
func (l *login) countKeys(r *reply, votes map[string]int, k int) {
	var named [][]byte
	if !r.decode(&named) {
		return
	}
	for der := range lists.Set(lists.Map(named, func(der []byte) string { return string(der) })) {
		votes[der]++
		if votes[der] != k {
			continue
		}
		if key, err := jwt.ParseKey([]byte(der)); err == nil && key.Verify(l.jwt, l.signature) {
			l.issuerKey = key
		}
	}
}

func (l *login) agreeOnTerms(ctx context.Context, c *cluster) error {
	m := l.post(e2e.PathLoginTerms, l.withProof(c, l.passKey[:]))
	p := &poll{s: l.s, quorumRequest: quorumRequest{message: m}, rounds: l.polls, grace: extraWait}
	l.polls++
	a, err := p.round(ctx, c)
	if err != nil {
		return err
	}
	l.terms = e2e.LoginTerms{}
	return a.decode(&l.terms)
}

// collectEndorsements completes the agreed pass, and has k to k+2 members sign it.
func (l *login) collectEndorsements(ctx context.Context, c *cluster) error {
	pass, err := auth.ParsePass(l.terms.Pass)
	if err != nil {
		return errAgreedMalformed
	}
	pass.Key = l.passKey
	pass.ExpiresMicros = time.Now().Add(l.terms.TTL).UnixMicro()
	q := l.withProof(c, pass.Bytes())
	q.Issuer = l.terms.Login.Issuer
	q.Pass = pass.Bytes()
	m := l.post(e2e.PathLoginEndorse, q)
	members := c.ranked(c.Members)
	var endorsements []auth.Endorsement
	got := l.s.gather(ctx, round{
		members: members,
		initial: len(members),
		send:    func(_ int, to member) *reply { return l.s.send(ctx, to, m).requireConfig(c) },
		done: func(got replies) bool {
			if e, ok := l.endorsementIn(got[len(got)-1], c, q.Pass); ok {
				endorsements = append(endorsements, e)
			}
			return len(endorsements) == c.Q.K+auth.SpareEndorsements
		},
		startGrace: func(got replies) bool {
			return len(endorsements) >= c.Q.K || got.refusal(c.Q.K) != nil || got.showOtherConfig(c)
		},
		grace: extraEndorsementWait,
	})
	if len(endorsements) >= c.Q.K {
		l.chain = auth.NewChain(auth.Chain{Pass: pass, Endorsements: endorsements})
		return nil
	}
	refused := got.refusal(c.Q.K)
	if e := dsv.AsError(refused); e != nil && len(e.Faults) > 0 && e.Faults[0].Code == dsv.ReasonUnknownBinding {
		return errRetryNow // The settings have changed since the members gave the terms.
	}
	return cmp.Or(refused, error(tooFew(members, got, c.Q.K)))
}

// endorsementIn returns the endorsement in a reply. The reply becomes a failure unless it is signed by the store that
// the agreed terms name for its member.
func (l *login) endorsementIn(r *reply, c *cluster, pass []byte) (auth.Endorsement, bool) {
	var signature []byte
	if !r.decode(&signature) {
		return auth.Endorsement{}, false
	}
	var store dsv.StoreID
	copy(store[:], l.terms.Stores[r.from.name])
	e := auth.NewEndorsement(store, signature)
	if !e.SignedPassBy(store, c.ClusterID, pass) {
		r.failure = errors.New("its signature was not made by its active store")
	}
	return e, r.succeeded()
}
