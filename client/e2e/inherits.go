package e2e

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/protocol/layers"
	"github.com/dsvault/dsv/internal/protocol/request"
)

var errNoEnvironments = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "the cluster records no environments at its format level")

// requireInherits answers as an old node would while the cluster may have some, since the holders would not agree.
func (s *session) requireInherits(ctx context.Context) error {
	level, err := s.levelFor(ctx, format.Inherits)
	if err == nil && !level.Has(format.Inherits) {
		return errNoEnvironments
	}
	return err
}

// levelFor returns the cluster's level. If the one that it knows lacks a rule, it asks the members whether that is
// still so.
func (s *session) levelFor(ctx context.Context, rule format.Rule) (format.Level, error) {
	if known := s.active.Load(); known != nil && known.Level.Has(rule) {
		return known.Level, nil
	}
	if _, err := s.whoami(ctx); err != nil {
		return 0, err
	}
	return s.active.Load().Level, nil
}

// Inheritance follows a read, so the level that the session knows is the cluster's.
func (e envSecrets) Inheritance(ctx context.Context, ns dsv.Namespace, how dsv.Consistency) (dsv.Inheritance, error) {
	active := e.s.active.Load()
	if !active.Level.Has(format.Inherits) {
		return dsv.Inheritance{}, nil
	}
	target := "/v1/ns/-/inherits?consistency=" + string(cmp.Or(how, dsv.Strict))
	m := message{target: target, header: http.Header{"X-Dsv-Namespace": {ns.String()}}, id: rand.Text()}
	record, err := agreed[dsv.Inheritance](ctx, e.s, ns, m)
	if err != nil {
		return record, err
	}
	return record, layers.CheckProtected(active.Protected, ns, record.Inherits)
}

func (*session) AllowsAll(me dsv.Identity, ns dsv.Namespace, values bool) bool {
	verbs := auth.List
	if values {
		verbs |= auth.Read
	}
	return auth.CallerWith(me.Rules).AllowNamespace(verbs, ns) == nil
}

// SetInherits only checks a dry run, as far as a client can.
func (s *session) SetInherits(ctx context.Context, ns dsv.Namespace, r dsv.InheritsRequest, o client.WriteOptions) error {
	m := metaOf(o)
	if err := m.Validate(); err != nil {
		return err
	}
	level, err := s.levelFor(ctx, format.Inherits)
	if err != nil {
		return err
	}
	if err := level.Require(format.Inherits, "inherits"); err != nil {
		return err
	}
	if err := layers.CheckProtected(s.active.Load().Protected, ns, r.Inherits); err != nil || r.DryRun {
		return err
	}
	t := &transaction{s: s, Write: request.NewWrite(s.author, ns, nil, m), key: m.IdempotencyKey}
	t.Ops = []request.Op{request.SetInherits(r)}
	_, err = t.run(ctx)
	return err
}
