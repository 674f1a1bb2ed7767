package login_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

func TestALogoutRevokesOneCallersLogins(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.set(auth.BindingSetting(group("a", "deploy")))
		w.set(auth.BindingSetting(group("b", "deploy")))
		elsewhere := issuer.NewKey("ES256")
		w.paste("other", dsv.IssuerJWT, "other", elsewhere)
		w.bind("other", "a", map[string][]string{"groups": {"a"}})
		namesake, err := w.tryAs(0, "other", "", elsewhere.Sign(person("bea@example.com", "a").With(issuer.Claims{"iss": "other"})))
		w.Must(err)
		old := w.issuer.Sign(person("bea@example.com", "a"))
		first := w.loginAs(person("bea@example.com", "a"))
		second := w.loginAs(person("bea@Example.com", "b"))
		child := w.child(first.Token, 0)
		carl := w.loginAs(person("carl@example.com", "a"))

		bea := auth.LogoutTarget{Issuer: "ci", Name: "bea@example.com"}
		logout := crypt.Must(auth.LogoutSetting(bea, 0))
		w.Must(w.put(w.Admin, logout))
		for _, l := range []dsv.Login{first, second, child} {
			w.wantRefused(l.Token, dsv.KindUnauthenticated)
		}
		w.works(carl.Token)
		w.works(namesake.Token)

		// Neither the gateway nor a member takes the old JWT, whichever revision the pass claims.
		w.wantReason("the old JWT", w.try(old), dsv.ReasonLoggedOut)
		pass := *w.signer(first.Token).Chain.Pass
		pass.SettingsRevision = w.Nodes[0].Rep.Partitions.Tokens().Revision()
		w.wantReason("a postdated pass", w.endorse(pass, old), dsv.ReasonLoggedOut)
		undated := person("bea@example.com", "a").With(issuer.Claims{"iat": nil})
		w.wantReason("no iat", w.try(w.issuer.Sign(undated)), dsv.ReasonLoggedOut)

		// A new login outlasts copies of the logout, and not a second one.
		time.Sleep(2 * time.Second)
		again := w.loginAs(person("bea@example.com", "a"))
		w.Must(w.put(w.Admin, logout))
		w.Nodes[0].Applied(commitlog.Control, w.Append(commitlog.Control, w.Signed(logout)))
		w.works(again.Token)
		if e := dsv.AsError(w.put(w.Admin, crypt.Must(auth.LogoutSetting(bea, 0)))); e == nil || e.Need != 2 {
			t.Fatalf("a second logout with the first revision: %v", e)
		}
		w.Must(w.put(w.Admin, crypt.Must(auth.LogoutSetting(bea, 1))))
		w.wantRefused(again.Token, dsv.KindUnauthenticated)

		w.wantKind(w.put(w.Admin, auth.Deletion(auth.LogoutType, logout.GetId())), dsv.KindInvalid)
		w.wantKind(w.put(w.Admin, crypt.Must(auth.LogoutSetting(auth.LogoutTarget{Issuer: "typo", Name: "bea"}, 0))), dsv.KindNotFound)
	})
}

func TestALogoutOfAnAccessorRevokesOneTokenAndItsChildren(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		static, _ := w.Grant("app", auth.Read, "shop")
		pass, sibling := w.login(0), w.login(0)
		child := w.child(pass.Token, 0)
		ofStatic := w.child(static, 0)
		for _, l := range []dsv.Login{pass, ofStatic} {
			w.Must(w.put(w.Admin, crypt.Must(auth.LogoutSetting(auth.LogoutTarget{Accessor: w.signer(l.Token).Chain.Accessor().String()}, 0))))
		}
		for _, l := range []dsv.Login{pass, child, ofStatic} {
			w.wantRefused(l.Token, dsv.KindUnauthenticated)
		}
		w.works(sibling.Token)
		w.works(static)
	})
}
