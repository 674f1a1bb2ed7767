package login_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

// A node that has got hold of a whole JWT asks another, as a gateway does. The ordinary issuer is the control.
func TestMembersEndorseNoEndToEndPassForANode(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.set(auth.IssuerSetting(dsv.Issuer{
			PolicyItem: named("ci-e2e"), Kind: dsv.IssuerJWT, Issuer: w.issuer.URL, Keys: w.issuer.JWKS(), EndToEnd: true,
		}))
		w.set(auth.BindingSetting(dsv.Binding{
			PolicyItem: named("shop"), Issuer: "ci-e2e", Role: "deploy",
			Audiences: []string{dsv.EndToEndAudience}, Claims: map[string][]string{"sub": {subject}},
		}))
		key := crypt.Must(jwt.ParseKeySet([]byte(w.issuer.JWKS()), jwt.UseSignature)).Keys[0]
		for name, want := range map[string]dsv.Code{"ci": "", "ci-e2e": dsv.ReasonIssuer} {
			b := w.policy().BindingNamed(name, "shop")
			token, signature, err := jwt.Parse([]byte(w.issuer.Sign(job.With(issuer.Claims{"aud": b.Audiences}))))
			w.Must(err)
			pass := auth.Pass{
				BindingID: b.ID, RoleID: b.Roles[0].ID, BindingRevision: 1, IssuerRevision: 1,
				Name: subject, ExpiresMicros: time.Now().Add(ttl).UnixMicro(),
			}
			_, err = w.Nodes[1].Logins.Endorse(t.Context(), "n1", &wire.Endorse{
				Pass: pass.Bytes(), UnsignedJwt: token.Unsigned, Key: key.Fingerprint[:],
				Proof: key.Prove(token, signature, jwt.Context{Cluster: w.Config().ClusterID, Pass: pass.Bytes()}),
			})
			w.wantReason(name, err, want)
		}

		asToken := w.issuer.Sign(job.With(issuer.Claims{"aud": dsv.EndToEndAudience}))
		w.wantReason("a JWT in place of a token", w.read(w.Nodes[0], dsv.SecretOf([]byte(asToken))), dsv.ReasonAudience)
		if found := w.Nodes[0].Logins.Exposed(); len(found) != 1 {
			t.Errorf("got the findings %v, want one", found)
		}
	})
}

// The finding lasts for as long as the JWT could log in, now or later.
func TestAnExposedJWTIsAFindingUntilALogoutEndsIt(t *testing.T) {
	for name, tt := range map[string]struct {
		claims func(now time.Time) issuer.Claims
		wait   time.Duration // until a logout ends it for good
	}{
		"the issuer is ahead": {func(now time.Time) issuer.Claims { return issuer.Claims{"iat": now.Unix() + 50} }, time.Minute},
		"it has no date":      {func(now time.Time) issuer.Claims { return issuer.Claims{"iat": nil, "exp": now.Unix() + 24*3600} }, 2 * time.Minute},
	} {
		withWorld(t, func(t *testing.T, w *world) {
			w.set(auth.IssuerSetting(dsv.Issuer{
				PolicyItem: named("ci-e2e"), Kind: dsv.IssuerJWT, Issuer: w.issuer.URL, Keys: w.issuer.JWKS(), EndToEnd: true,
			}))
			w.set(auth.BindingSetting(dsv.Binding{
				PolicyItem: named("shop"), Issuer: "ci-e2e", Role: "deploy",
				Audiences: []string{dsv.EndToEndAudience}, Claims: map[string][]string{"sub": {subject}},
			}))
			n := w.Nodes[0]
			ordinary := job.With(issuer.Claims{"aud": dsv.EndToEndAudience})
			longer := ordinary.With(issuer.Claims{"exp": time.Now().Unix() + 48*3600}) // It must not hide the other's date.
			for _, claims := range []issuer.Claims{ordinary.With(tt.claims(time.Now())), longer} {
				w.wantReason(name, w.read(n, dsv.SecretOf([]byte(w.issuer.Sign(claims)))), dsv.ReasonAudience)
			}
			caller := auth.LogoutTarget{Issuer: "ci-e2e", Name: subject}
			time.Sleep(time.Second)
			w.Must(w.put(w.Admin, crypt.Must(auth.LogoutSetting(caller, 0))))
			if found := n.Logins.Exposed(); len(found) != 1 || !strings.Contains(found[0].Error(), "only a logout after") {
				t.Errorf("%s: after an early logout, the findings are %v", name, found)
			}
			time.Sleep(tt.wait)
			w.Must(w.put(w.Admin, crypt.Must(auth.LogoutSetting(caller, 1))))
			if found := n.Logins.Exposed(); len(found) != 0 {
				t.Errorf("%s: after a later logout, the findings are %v", name, found)
			}
		})
	}
}
