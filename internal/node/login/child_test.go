package login_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

func TestThreeGenerationsFitAToken(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		l, err := w.tryAs(0, "", "", w.issuer.Sign(job.With(issuer.Claims{"sub": "repo:acme/" + strings.Repeat("x", 500)})))
		w.Must(err)
		pass := l
		w.restart(0, (*core.Node).Crash)
		for range auth.MaxLinks {
			l = w.child(l.Token, 1000*time.Hour)
			if l.Token.Len() > 1024 || l.Expires != pass.Expires || l.Caller != pass.Caller || len(l.Name) != auth.MaxName {
				t.Errorf("%d characters: %+v", l.Token.Len(), l)
			}
			w.works(l.Token)
		}
		_, err = w.Nodes[0].Gateway.Logins.CreateChild(t.Context(), w.Nodes[0].As(l.Token), dsv.ChildRequest{})
		w.wantKind(err, dsv.KindInvalid)
	})
}

// Whoever has a token can sign children without a node, so the limits must hold where they are checked.
func TestChildrenThatNoNodeWouldMake(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		child := func(parent dsv.Secret, lifetime time.Duration) dsv.Secret {
			chain, secret, err := w.signer(parent).Child("", auth.Link{ExpiresMicros: time.Now().Add(lifetime).UnixMicro()})
			w.Must(err)
			return chain.Text(secret, 3)
		}
		w.works(child(w.Token, time.Hour))
		w.wantRefused(child(w.Token, 25*time.Hour), dsv.KindUnauthenticated)
		w.wantRefused(child(child(w.Token, time.Hour), 2*time.Hour), dsv.KindUnauthenticated)
		w.wantRefused(child(w.login(0).Token, ttl+time.Second), dsv.KindUnauthenticated)
		w.wantRefused(child(w.Admin.Text(), time.Hour), dsv.KindUnauthenticated)
		if l := w.child(w.Token, 1000*time.Hour); l.TTL != 24*3600 {
			t.Errorf("a child lasts %d s", l.TTL)
		}
	})
}

func TestAppRole(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		parent, id := w.Grant("app", auth.Read|auth.Create, "shop")
		time.Sleep(time.Second)
		half := func(token dsv.Secret) string { return strings.Split(string(token.Reveal()), ".")[2] }
		login := func(roleID, secretID string) (dsv.Login, error) {
			return w.Nodes[0].Gateway.Logins.LoginAppRole(t.Context(), roleID, dsv.SecretOf([]byte(secretID)), auth.Lifetime{})
		}
		for range 10 {
			_, err := login(id, half(auth.NewToken().Text()))
			w.wantReason("a wrong secret", err, dsv.ReasonCredentials)
		}
		_, err := login("p", half(w.login(0).Token))
		w.wantReason("the halves of a pass", err, dsv.ReasonCredentials)
		_, err = login(w.Admin.ID, half(w.Admin.Text()))
		w.wantReason("an administrator", err, dsv.CodeAdministration)

		l, err := login(id+"\n", half(parent)+"\n")
		if err != nil || l.Caller != "token:"+id || l.Name != "app" || l.TTL != 3600 {
			t.Fatalf("%+v, %v", l, err)
		}
		w.works(l.Token)
		_, err = w.write(w.Nodes[0].As(l.Token), core.Path("shop", "NEW"), "")
		w.Must(err)
		w.wantKind(w.revoke(parent), dsv.KindInvalid)
		w.set(auth.Revocation(id), nil)
		w.wantRefused(l.Token, dsv.KindUnauthenticated)
	})
}
