package e2e

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/envfile"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// Env processes the file on the client's side. It works on copies, since envfile wipes the values that it has stored.
func (s *session) Env(ctx context.Context, ns dsv.Namespace, r dsv.EnvRequest, o client.WriteOptions) (dsv.Env, error) {
	if _, err := dsv.ParseNamespace(ns.String()); err != nil {
		return dsv.Env{}, err
	}
	r.Text = bytes.Clone(r.Text)
	defer clear(r.Text)
	r.Values = slices.Clone(r.Values)
	for i, op := range r.Values {
		r.Values[i].Value = dsv.SecretOf(append([]byte{}, op.Value.Reveal()...)) // An empty value is not a missing one.
		defer r.Values[i].Value.Wipe()
	}
	secrets := envSecrets{s: s, denied: map[dsv.Path]bool{}}
	out, err := envfile.Process(ctx, secrets, envfile.Request{EnvRequest: r, Namespace: ns, Meta: metaOf(o)})
	secrets.auditDenied(ctx)
	if err != nil {
		return dsv.Env{}, err
	}
	return out, nil
}

// envSecrets implements [envfile.Secrets].
type envSecrets struct {
	s      *session
	denied map[dsv.Path]bool // the references that the client itself has refused
}

// maxDenied is how many refused references of one file reach the audit log. Each costs a round trip.
const maxDenied = 16

// auditDenied reads the refused references from the holders, without their values, so that the refusals reach the audit
// log. Holders audit only what they refuse themselves.
func (e envSecrets) auditDenied(ctx context.Context) {
	for p := range e.denied {
		_, err := e.s.read(ctx, p.NS, []request.ReadQuery{{Key: p.Key}}, dsv.Local)
		if dsv.KindOf(err) == dsv.KindUnavailable {
			return
		}
	}
}

// Read requests the caller's rights only after a refusal, to find the queries that caused it.
func (e envSecrets) Read(ctx context.Context, ns dsv.Namespace, queries []request.ReadQuery, consistency dsv.Consistency) ([]request.ReadResult, error) {
	results, refusal := e.s.read(ctx, ns, queries, consistency)
	if dsv.KindOf(refusal) != dsv.KindDenied {
		return results, refusal
	}
	pathOf := func(q request.ReadQuery) dsv.Path { return dsv.Path{NS: ns, Key: q.Key} }
	mayRead, err := e.s.allowed(ctx, auth.Read, lists.Map(queries, pathOf))
	if err != nil {
		return nil, err
	}
	isDenied := func(q request.ReadQuery) bool { return !mayRead(pathOf(q)) }
	first := slices.IndexFunc(queries, isDenied)
	if first < 0 {
		return nil, refusal
	}
	if rest := slices.DeleteFunc(slices.Clone(queries), isDenied); len(rest) > 0 {
		if results, err = e.s.read(ctx, ns, rest, consistency); err != nil {
			return nil, err
		}
	}
	for i, q := range queries {
		if !isDenied(q) {
			continue
		}
		results = slices.Insert(results, i, request.ReadResult{Err: auth.ErrDenied})
		if q.Key != queries[first].Key && len(e.denied) < maxDenied { // The holders have audited the first.
			e.denied[pathOf(q)] = true
		}
	}
	return results, nil
}

func (e envSecrets) Write(ctx context.Context, ns dsv.Namespace, op dsv.Op, m request.Meta) (dsv.Written, error) {
	return e.s.write(ctx, ns, op, m)
}

func (e envSecrets) Batch(ctx context.Context, ns dsv.Namespace, ops []dsv.Op, m request.Meta) (dsv.BatchResult, error) {
	return e.s.batch(ctx, ns, ops, m)
}

func (e envSecrets) Answered(ctx context.Context, ns dsv.Namespace, key string) (request.KeyState, error) {
	return e.s.keyState(ctx, ns, key)
}

func (e envSecrets) Caller(ctx context.Context, secrets []dsv.Path) (envfile.Caller, error) {
	verbs, err := e.s.rights(ctx, secrets)
	if err != nil {
		return nil, err
	}
	c := envCaller{s: e.s, denied: e.denied, verbs: make(map[dsv.Path]auth.Verb, len(secrets))}
	for i, p := range secrets {
		c.verbs[p] = verbs[i]
	}
	c.name = sync.OnceValue(func() string {
		me, _ := e.s.whoami(ctx) // An error message can do without the name.
		roles := lists.Map(me.Roles, func(role string) auth.RuleSet { return auth.RuleSet{Role: role} })
		return (&auth.Caller{ID: e.s.author.ID, Name: me.Name, Rights: roles}).String()
	})
	return c, nil
}

// envCaller has the rights that k holders have reported.
type envCaller struct {
	s      *session
	verbs  map[dsv.Path]auth.Verb
	denied map[dsv.Path]bool // as in envSecrets
	name   func() string     // costs a round trip, and only an error message needs it
}

func (c envCaller) Can(verbs auth.Verb, p dsv.Path) bool { return c.verbs[p].Has(verbs) }

// Authorize also refuses to write a value outside the protected prefixes, so that a dry run reports that too.
func (c envCaller) Authorize(verbs auth.Verb, p dsv.Path) error {
	switch _, isKnown := c.verbs[p]; {
	case !isKnown && verbs == auth.Read: // The holders decide: see envSecrets.Read.
		return nil
	case !c.Can(verbs, p):
		if verbs == auth.Read && len(c.denied) < maxDenied {
			c.denied[p] = true
		}
		return auth.ErrDenied
	case verbs == auth.Read:
		return nil
	}
	return auth.WithoutExplained(auth.CheckEndToEndValue(c.s.active.Load().Protected, p.NS))
}

func (c envCaller) String() string { return c.name() }
