package dev_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func TestTheGoClientMakesAndRevokesTokens(t *testing.T) {
	ctx := t.Context()
	layout := setup.Layout{Dir: t.TempDir()}
	c := crypt.Must(dev.Start(ctx, dev.Options{Dir: layout.Dir}))
	defer func() { _ = c.Close() }()
	as := func(token dsv.Secret) *client.Client {
		cl := crypt.Must(client.New(client.Config{Endpoints: c.Endpoints(), CAFile: layout.CACert(), Token: token}))
		t.Cleanup(func() { cl.Close() })
		return cl
	}
	static := token(t, c)
	path := crypt.Must(dsv.ParsePath("shop", "K"))
	crypt.Must(as(static).Create(ctx, path, dsv.SecretOf([]byte("v")), nil))
	reads := func(l dsv.Login) bool {
		_, err := as(l.Token).Get(ctx, path, nil)
		if err != nil && dsv.KindOf(err) != dsv.KindUnauthenticated {
			t.Fatal(err)
		}
		return err == nil
	}

	roleID, secretID, _ := strings.Cut(strings.TrimPrefix(string(static.Reveal()), "dsv."), ".")
	nobody := as(dsv.Secret{})
	if _, err := nobody.LoginAppRole(ctx, "0123456789abcdef", dsv.SecretOf([]byte(secretID))); dsv.CodeOf(err) != dsv.CodeLoginRefused {
		t.Errorf("another role_id: %v", err)
	}
	parent := crypt.Must(nobody.LoginAppRole(ctx, roleID, dsv.SecretOf([]byte(secretID))))
	short := crypt.Must(as(parent.Token).CreateChildToken(ctx, 10*time.Minute))
	long := crypt.Must(as(parent.Token).CreateChildToken(ctx, 48*time.Hour))
	if short.Caller != "token:"+roleID || short.TTL < 540 || short.TTL > 600 || !long.Expires.Equal(parent.Expires.Time) {
		t.Errorf("%+v has the children %+v and %+v", parent, short, long)
	}
	if _, err := as(parent.Token).CreateChildToken(ctx, -time.Second); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("a negative life: %v", err)
	}

	if err := as(short.Token).RevokeSelf(ctx); err != nil || reads(short) || !reads(long) || !reads(parent) {
		t.Errorf("a child's revocation must end that child alone: %v", err)
	}
	if err := as(parent.Token).RevokeSelf(ctx); err != nil || reads(parent) || reads(long) {
		t.Errorf("a parent's revocation must end its children too: %v", err)
	}
	if err := as(static).RevokeSelf(ctx); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("a static token revokes itself: %v", err)
	}
}
