package e2e_test

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/lists"
)

func TestChildren(t *testing.T) {
	ctx, parent, p := t.Context(), endToEnd(t), in(fresh("safe"), "K")
	must(parent.Create(ctx, p, text("v"), &client.WriteOptions{IdempotencyKey: "key"}))
	for name, revoke := range map[string]func(*client.Client, dsv.Login) error{
		"ITSELF": func(c *client.Client, _ dsv.Login) error { return c.RevokeSelf(ctx) },
		"ACCESSOR": func(_ *client.Client, l dsv.Login) error {
			return parent.RevokeChild(ctx, dsv.TokenRef{Accessor: l.Accessor})
		},
		"TEXT": func(_ *client.Client, l dsv.Login) error {
			return parent.RevokeChild(ctx, dsv.TokenRef{Token: l.Token})
		},
	} {
		login := must(parent.CreateChild(ctx, dsv.ChildRequest{Life: time.Hour, Verbs: []string{"create"}}))
		child := pinned(t, client.Config{Token: login.Token}, e2e.Transport{})
		must(child.Create(ctx, in(p.NS, "OWN"), text("v"), &client.WriteOptions{IdempotencyKey: "key"}))
		_, err := child.Get(ctx, p, nil)
		wantError(t, err, dsv.CodeDenied)
		_, err = child.Delete(ctx, p, nil)
		wantError(t, err, dsv.CodeDenied)
		grandchild := must(child.CreateChildToken(ctx, 2*time.Hour))
		if id := must(parent.LookupChild(ctx, dsv.TokenRef{Token: grandchild.Token})); !id.EndToEnd || !id.Expires.Equal(login.Expires.Time) {
			t.Errorf("got %+v, want the end %v", id, login.Expires)
		}

		if err := cmp.Or(revoke(child, login), parent.RevokeChild(ctx, dsv.TokenRef{Accessor: login.Accessor})); err != nil {
			t.Fatal(name, err)
		}
		_, err = child.WhoAmI(ctx)
		wantError(t, err, dsv.CodeUnauthenticated, "revoked")
		_, err = parent.LookupChild(ctx, dsv.TokenRef{Token: grandchild.Token})
		wantError(t, err, dsv.CodeNotFound)
	}
	wantError(t, parent.RevokeSelf(ctx), dsv.CodeInvalid, "administrator")
}

func TestTheTokenFileIsFollowed(t *testing.T) {
	parent, file := endToEnd(t), filepath.Join(t.TempDir(), "token")
	next := func() dsv.Login {
		login := must(parent.CreateChildToken(t.Context(), 0))
		return must(login, os.WriteFile(file, login.Token.Reveal(), 0o600))
	}
	next()
	c := pinned(t, client.Config{TokenFile: file}, e2e.Transport{})
	wantError(t, c.RevokeSelf(t.Context()), "")
	if want, got := next(), must(c.WhoAmI(t.Context())); got.Accessor != want.Accessor {
		t.Errorf("got %s, want %s", got.Accessor, want.Accessor)
	}
}

func TestTheAuditLogJoinsTheHoldersRecords(t *testing.T) {
	c, p := endToEnd(t), in(fresh("safe"), "K")
	must(c.Create(t.Context(), p, text("v"), nil))
	must(c.Get(t.Context(), p, nil))
	caller, auditor := must(c.WhoAmI(t.Context())).Caller, ordinary(t)
	filter := dsv.AuditFilter{Namespace: p.NS.String(), Key: "K"}
	events := must(auditor.AuditEvents(t.Context(), filter, "", 100)).Events
	reads := lists.Count(events, func(e dsv.AuditEvent) bool {
		return e.Operation == dsv.AuditRead && e.Gateway == audit.EndToEndClient && len(e.Holders) >= 3 && e.Mark == "" && e.Caller == caller && e.Address != ""
	})
	created := slices.ContainsFunc(events, func(e dsv.AuditEvent) bool { return e.Operation == dsv.AuditCreate && e.Version == 1 })
	if reads != 1 || !created {
		t.Errorf("got %+v", events)
	}
	if uses := must(auditor.AuditReads(t.Context(), filter, dsv.AuditByCaller)).Reads; len(uses) != 1 || uses[0].Caller != caller || uses[0].Version != 1 {
		t.Errorf("got %+v", uses)
	}
}
