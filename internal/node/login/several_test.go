package login_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

func person(name string, groups ...string) issuer.Claims {
	return issuer.Claims{"aud": "dsv", "sub": name, "groups": groups}
}

// reader makes a role that reads the secrets of a pattern, and returns its id.
func (w *world) reader(name, pattern string) string {
	s, err := auth.RoleSetting(dsv.Role{PolicyItem: named(name), Rules: []dsv.Rule{{Prefix: pattern, Verbs: []string{"read"}}}})
	w.set(s, err)
	return s.GetId()
}

// group returns a binding of the issuer ci for the group of its name.
func group(name string, roles ...string) dsv.Binding {
	return dsv.Binding{PolicyItem: named(name), Issuer: "ci", Roles: roles, Audiences: []string{"dsv"}, Claims: map[string][]string{"groups": {name}}}
}

// loginAs logs in without naming a binding.
func (w *world) loginAs(claims issuer.Claims) dsv.Login {
	w.t.Helper()
	l, err := w.tryAs(0, "", "", w.issuer.Sign(claims))
	w.Must(err)
	return l
}

// wantRules checks the patterns of a token's rules at the last node.
func (w *world) wantRules(token dsv.Secret, want ...string) {
	w.t.Helper()
	rules := w.Nodes[4].As(token).Caller.Describe().Rules
	if got := slices.Sorted(slices.Values(lists.Map(rules, func(r dsv.Rule) string { return r.Prefix }))); !slices.Equal(got, want) {
		w.t.Errorf("the token has the rules %q, want %q", got, want)
	}
}

// endorse asks a member to sign a pass, with a genuine JWT and proof.
func (w *world) endorse(pass auth.Pass, text string) error {
	key := crypt.Must(jwt.ParseKeySet([]byte(w.issuer.JWKS()), jwt.UseSignature)).Keys[0]
	token, signature, err := jwt.Parse([]byte(text))
	w.Must(err)
	_, err = w.Nodes[1].Logins.Endorse(w.t.Context(), "n1", &wire.Endorse{
		Pass:        pass.Bytes(),
		UnsignedJwt: token.Unsigned,
		Key:         key.Fingerprint[:],
		Proof:       key.Prove(token, signature, jwt.Context{Cluster: w.Config().ClusterID, Pass: pass.Bytes()}),
	})
	return err
}

// An older dsvctl shows the field role, and calls a binding dead if no role has its role_id.
func TestOlderClientsSeeAllRolesOfABinding(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		billing := w.reader("billing", "billing")
		wiki := w.reader("wiki", "wiki/{team}")
		b := group("finance", "billing", "wiki")
		b.Variables = map[string]string{"team": "team"}
		w.set(auth.BindingSetting(b))
		w.set(auth.Deletion(auth.RoleType, billing), nil)
		got := w.policy().BindingNamed("ci", "finance").Describe(w.policy())
		if got.Role != "billing,wiki --var team=team" || got.RoleID != wiki {
			t.Errorf("the role is %q with the id %q", got.Role, got.RoleID)
		}
	})
}

func TestRolesAndBindingsAddUp(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		billing := w.reader("billing", "billing")
		w.reader("wiki", "wiki")
		short := group("finance", "billing", "wiki")
		short.TTLSeconds = 600
		w.set(auth.BindingSetting(short))
		w.set(auth.BindingSetting(group("dev", "deploy")))
		static := auth.NewToken()
		w.set(auth.Issue(static, auth.TokenRequest{Name: "both", Roles: []string{"deploy", "billing"}}))

		both := w.loginAs(person("bea", "dev", "finance"))
		w.works(both.Token)
		w.works(static.Text())
		w.wantRules(both.Token, "billing", "shop/dev", "wiki")
		if both.TTL != 600 || both.Role != "" || len(both.Roles) != 3 || len(both.Bindings) != 2 {
			t.Errorf("the login is %+v", both)
		}
		lowest, err := w.tryAs(0, "ci", both.Binding, w.issuer.Sign(person("bea", "dev", "finance")))
		if err != nil || lowest.Caller != both.Caller || len(lowest.Bindings) != 1 {
			t.Errorf("through its first binding alone it is %+v: %v", lowest, err)
		}

		w.set(auth.Deletion(auth.RoleType, billing), nil)
		w.reader("billing", "another")
		w.wantRules(both.Token, "shop/dev", "wiki")
		w.wantRules(static.Text(), "shop/dev")

		second := w.policy().BindingNamed("ci", both.Bindings[1])
		w.set(auth.BindingSetting(second.Describe(w.policy())))
		w.wantRefused(both.Token, dsv.KindUnauthenticated)
		w.Nodes[0].As(lowest.Token)
	})
}

func TestBindingsThatCannotAddUpAreNamed(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		var groups []string
		for i := range auth.MaxBindings + 1 {
			b := group(fmt.Sprint("g", i), "deploy")
			b.Variables = map[string]string{"a": "long", "b": "long", "c": "long", "d": "long"}
			w.set(auth.BindingSetting(b))
			groups = append(groups, b.Name)
		}
		long := issuer.Claims{"long": strings.Repeat("x", 63), "email": "bea@example.com", "email_verified": true}
		largest := w.loginAs(person(strings.Repeat("n", auth.MaxName), groups[1:]...).With(long))
		w.works(w.child(largest.Token, 0).Token)
		if signers := len(w.signer(largest.Token).Chain.Endorsements); signers != 5 {
			t.Errorf("the largest pass has %d endorsements", signers)
		}
		w.wantReason("too many", w.try(w.issuer.Sign(person("bea", groups...).With(long))), dsv.ReasonAmbiguous)

		byEmail := group("mail", "deploy")
		byEmail.NameClaim = "email"
		w.set(auth.BindingSetting(byEmail))
		err := w.try(w.issuer.Sign(person("bea", "g0", "mail").With(long)))
		if !strings.Contains(fmt.Sprint(err), "--name-claim. Name one of them: ci/g0, ci/mail") {
			t.Errorf("with two name claims: %v", err)
		}
	})
}

func TestAClaimFillsASegment(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.reader("own", "{team}/dev")
		w.reader("other", "other/{team}")
		b := group("teams", "own")
		b.Variables = map[string]string{"team": "/org/team"}
		w.set(auth.BindingSetting(b))
		w.set(auth.BindingSetting(group("plain", "other")))
		of := func(team any) issuer.Claims {
			return person("bea", "teams").With(issuer.Claims{"org": map[string]any{"team": team}})
		}

		w.works(w.loginAs(of("shop")).Token)
		outsider := w.loginAs(of("sho"))
		w.wantKind(w.read(w.Nodes[0], outsider.Token), dsv.KindDenied)
		w.wantKind(w.queryHolder(1, w.signer(outsider.Token)), dsv.KindDenied)
		w.wantRules(w.loginAs(of("shop").With(person("bea", "teams", "plain"))).Token, "other/{team}", "shop/dev")

		for _, team := range []any{"", ".", "..", "*", "a/b", "shop:K", "a%2Fb", "a except b", "{team}", strings.Repeat("x", 64), 7, []string{"shop"}} {
			w.wantReason(fmt.Sprint(team), w.try(w.issuer.Sign(of(team).With(issuer.Claims{"sub": "repo:other/x"}))), dsv.ReasonClaim)
		}
		_, err := w.tryAs(0, "ci", "teams", w.issuer.Sign(of(nil)))
		w.wantReason("no claim", err, dsv.ReasonClaimMissing)
	})
}

func TestMembersCheckEachBindingAndValue(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		for _, name := range []string{"a", "b"} {
			b := group(name, "deploy")
			b.Variables = map[string]string{"team": "team"}
			b.TTLSeconds = map[string]int64{"a": 600, "b": 3600}[name]
			w.set(auth.BindingSetting(b))
		}
		claims := person("bea", "a", "b").With(issuer.Claims{"team": "red"})
		genuine := *w.signer(w.loginAs(claims).Token).Chain.Pass
		w.Must(w.endorse(genuine, w.issuer.Sign(claims)))

		for _, only := range []string{"a", "b"} {
			w.wantReason("an added binding", w.endorse(genuine, w.issuer.Sign(claims.With(person("bea", only)))), dsv.ReasonClaim)
		}
		other := func(values ...string) []auth.Admission {
			return []auth.Admission{{BindingID: genuine.Others[0].BindingID, Revision: 1, Values: values}}
		}
		for name, tt := range map[string]struct {
			change func(*auth.Pass)
			want   dsv.Code
		}{
			"a false value":          {func(p *auth.Pass) { p.Values = []string{"blue"} }, dsv.ReasonClaim},
			"a false second value":   {func(p *auth.Pass) { p.Others = other("blue") }, dsv.ReasonClaim},
			"a value that is absent": {func(p *auth.Pass) { p.Others = other() }, dsv.ReasonUnknownBinding},
			"the longer lifetime":    {func(p *auth.Pass) { p.ExpiresMicros = time.Now().Add(time.Hour).UnixMicro() }, dsv.ReasonNotYetValid},
		} {
			pass := genuine
			tt.change(&pass)
			w.wantReason(name, w.endorse(pass, w.issuer.Sign(claims)), tt.want)
		}
	})
}

func mailBinding() dsv.Binding {
	b := group("mail", "deploy")
	b.Claims = map[string][]string{"email": {"*@kiosk.example", "bea@Other.example"}, "email_verified": {"true"}}
	return b
}

func mailOf(address string) issuer.Claims {
	return issuer.Claims{"aud": "dsv", "sub": "repo:other/x", "email": address, "email_verified": true}
}

func TestADomainHasNoLetterCase(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.set(auth.BindingSetting(mailBinding()))
		for address, want := range map[string]dsv.Code{
			"a@KIOSK.example":      "",
			"bea@other.example":    "",
			"Bea@other.example":    dsv.ReasonClaim,
			"a@\u212aiosk.example": dsv.ReasonClaim, // Unicode folds the Kelvin sign to k.
		} {
			_, err := w.tryAs(0, "ci", "mail", w.issuer.Sign(mailOf(address)))
			w.wantReason(address, err, want)
		}
	})
}

func TestARefusalNamesTheWayOn(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.set(auth.BindingSetting(group("dev", "deploy")))
		w.set(auth.BindingSetting(mailBinding()))
		w.bind("ci", "nested", map[string][]string{"realm.roles": {"ops"}})
		for _, tt := range []struct {
			binding string
			claims  issuer.Claims
			want    string
		}{
			{"dev", issuer.Claims{"aud": "vault"}, "DSV_AUDIENCE"},
			{"dev", issuer.Claims{"groups": nil}, "the scope groups"},
			{"dev", issuer.Claims{"groups": nil, "_claim_names": map[string]string{"groups": "src1"}}, "too long"},
			{"dev", issuer.Claims{"groups": "other"}, "dsvctl binding show ci/dev"},
			{"mail", issuer.Claims{"email": "a@kiosk.example"}, "verify the address"},
			{"nested", issuer.Claims{"realm": map[string]string{"roles": "ops"}}, "must name it /realm/roles"},
		} {
			_, err := w.tryAs(0, "ci", tt.binding, w.issuer.Sign(person("bea", "dev").With(tt.claims)))
			if !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("%v: %v", tt, err)
			}
		}
	})
}
