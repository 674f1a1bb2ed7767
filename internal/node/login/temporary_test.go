package login_test

import (
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/kit/core"
)

const shift = 10 * time.Second

// onCall returns a temporary binding that gives the role prod to the group on-call for a shift.
func onCall(name string) dsv.Binding {
	return dsv.Binding{
		PolicyItem: named(name), Issuer: "ci", Role: "prod", Claims: map[string][]string{"groups": {"on-call"}},
		TTLSeconds: int64(shift.Seconds()), Expires: dsv.TimeOf(time.Now().Add(shift).UnixMicro()), Reason: "incident 7",
	}
}

func forPerson(name string) dsv.Binding {
	b := onCall(name)
	b.NameClaim = "sub"
	b.Claims = map[string][]string{"sub": {name}}
	return b
}

// withStaff lets the group staff log in and read the wiki. The role prod reads and watches the secret.
func withStaff(t *testing.T, f func(*testing.T, *world)) {
	withWorld(t, func(t *testing.T, w *world) {
		w.reader("wiki", "wiki")
		w.set(auth.RoleSetting(dsv.Role{PolicyItem: named("prod"), Rules: []dsv.Rule{{Prefix: "shop", Verbs: []string{"read", "watch"}}}}))
		w.set(auth.BindingSetting(group("staff", "wiki")))
		f(t, w)
	})
}

// wantDenied checks that no gateway lets a token read the secret, and no holder whose gateway checks nothing.
func (w *world) wantDenied(token dsv.Secret) {
	w.t.Helper()
	for i, n := range w.Nodes {
		w.wantKind(w.read(n, token), dsv.KindDenied)
		w.wantKind(w.queryHolder(i, w.signer(token)), dsv.KindDenied)
	}
}

func TestATemporaryRoleEndsForAllWhoHaveIt(t *testing.T) {
	withStaff(t, func(t *testing.T, w *world) {
		renewable := group("on-call", "wiki")
		renewable.MaxTTLSeconds = 7200
		w.set(auth.BindingSetting(renewable))
		static, id := w.Grant("dan", auth.Read, "wiki")
		bea := w.loginAs(person("bea", "staff"))
		member := w.loginAs(person("carl", "on-call")).Token
		other := w.loginAs(person("eve", "staff")).Token
		tokens := []dsv.Secret{static, bea.Token, member, w.child(bea.Token, time.Hour).Token}

		forToken := onCall("dan")
		forToken.Issuer = auth.TokenIssuer
		forToken.Claims = nil
		forToken.Token = id
		bindings := []dsv.Binding{forToken, forPerson("bea"), onCall("night")}
		for _, b := range bindings {
			w.set(auth.BindingSetting(b))
		}
		later := w.loginAs(person("bea", "staff"))
		if later.Caller != bea.Caller || later.TTL != bea.TTL {
			t.Errorf("the grant has changed the login from %+v to %+v", bea, later)
		}
		tokens = append(tokens, later.Token, w.child(static, time.Hour).Token)
		borrowed, err := w.Nodes[0].Gateway.Logins.CreateChild(t.Context(), w.Nodes[0].As(member), dsv.ChildRequest{Roles: []string{"prod"}})
		w.Must(err)
		for _, token := range append(tokens, borrowed.Token) {
			w.works(token)
		}
		w.wantDenied(other)
		want := dsv.TemporaryRole{Role: "prod", Binding: "ci/bea", Expires: forToken.Expires, Reason: "incident 7"}
		if got := w.Nodes[3].As(bea.Token).Caller.Describe().Temporary; !slices.Equal(got, []dsv.TemporaryRole{want}) {
			t.Errorf("bea has %+v, want %+v", got, want)
		}

		time.Sleep(time.Until(forToken.Expires.Time) - time.Second)
		watches, session := w.Nodes[2].Gateway.Watches, w.Nodes[2].As(bea.Token)
		start, err := watches.Changes(t.Context(), session, secret.NS, "", nil)
		w.Must(err)
		_, err = watches.Changes(t.Context(), session, secret.NS, "", &start.Position)
		w.wantKind(err, dsv.KindDenied)
		if late := time.Since(forToken.Expires.Time); late < 0 || late > time.Second {
			t.Errorf("the open watch has ended %v after the role", late)
		}

		w.restart(1, (*core.Node).Stop)
		for _, token := range tokens {
			w.wantDenied(token)
			w.wantRules(token, "wiki")
		}
		w.wantDenied(borrowed.Token)
		if slices.ContainsFunc(w.policy().Bindings(), (*auth.Binding).IsTemporary) {
			t.Error("an ended binding is still listed")
		}
	})
}

func TestAGroupWithoutABindingIsProvedAtTheLogin(t *testing.T) {
	withStaff(t, func(t *testing.T, w *world) {
		w.set(auth.BindingSetting(onCall("night")))
		member := w.loginAs(person("bea", "staff", "on-call")).Token
		w.works(member)
		w.wantDenied(w.loginAs(person("eve", "staff")).Token)
		w.wantReason("a stranger in the group", w.try(w.issuer.Sign(person("mal", "on-call"))), dsv.ReasonClaim)
		_, err := w.tryAs(0, "ci", "night", w.issuer.Sign(person("mal", "on-call")))
		w.wantReason("a login that names it", err, dsv.ReasonUnknownBinding)

		pass := *w.signer(member).Chain.Pass
		w.wantReason("the pass", w.endorse(pass, w.issuer.Sign(person("bea", "staff", "on-call"))), "")
		w.wantReason("a JWT without the group", w.endorse(pass, w.issuer.Sign(person("bea", "staff"))), dsv.ReasonClaim)

		time.Sleep(shift)
		w.wantDenied(member)
		w.wantRules(member, "wiki")
		w.set(auth.BindingSetting(onCall("day")))
		w.works(member)
		w.set(auth.BindingSetting(onCall("night")))
		if !slices.ContainsFunc(w.policy().Bindings(), func(b *auth.Binding) bool { return b.Name == "night" }) {
			t.Error("the row of the ended binding still has its name")
		}
	})
}

func TestNobodyGetsATemporaryRoleUnderAnothersName(t *testing.T) {
	withStaff(t, func(t *testing.T, w *world) {
		w.reader("team:own", "team")
		ofTeam := group("team:all", "team:own")
		ofTeam.Claims["groups"] = []string{"on-call"}
		byNickname := group("guests", "wiki")
		byNickname.NameClaim = "nickname"
		for _, b := range []dsv.Binding{ofTeam, byNickname, forPerson("bea"), onCall("night")} {
			w.set(auth.BindingSetting(b))
		}
		guest := person("mal", "guests")
		guest["nickname"] = "bea"
		w.wantDenied(w.loginAs(guest).Token)
		w.wantDenied(crypt.Must(w.tryAs(0, "ci", "team:all", w.issuer.Sign(person("bea", "on-call")))).Token)
	})
}
