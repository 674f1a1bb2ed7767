package login_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/jwt"
	"github.com/dsvault/dsv/internal/wire"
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
