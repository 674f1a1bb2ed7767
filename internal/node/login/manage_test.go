package login_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

func prefixAdmin(token auth.Token) (*auth.Setting, error) {
	return auth.Issue(token, auth.TokenRequest{Name: "lead", Prefixes: []string{"shop"}, Verbs: auth.Manage.Names()})
}

func teamRole(name string) (*auth.Setting, error) {
	return auth.RoleSetting(dsv.Role{PolicyItem: named(name), Rules: []dsv.Rule{{Prefix: "shop/dev", Verbs: []string{"read"}}}})
}

// put signs a setting with a token, and sends it to the first node.
func (w *world) put(by auth.Token, s *auth.Setting) error {
	by.Sign(auth.SigningScope(s, w.Config().Scope()), s)
	_, err := w.Nodes[0].Gateway.Access.PutSetting(w.t.Context(), auth.ToAPISetting(s))
	return err
}

func TestAPrefixAdminOnlySigns(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		lead := auth.NewToken()
		w.wantKind(w.put(w.Admin, crypt.Must(prefixAdmin(lead))), dsv.KindDenied)
		w.set(prefixAdmin(lead))

		signed := func([]byte) bool { return true }
		_, err := w.Nodes[0].Gateway.Auth.Authenticate(t.Context(), lead.Text())
		w.wantKind(err, dsv.KindDenied)
		w.wantKind(w.queryHolder(0, w.signer(lead.Text())), dsv.KindDenied)
		w.wantKind(w.Nodes[0].Rep.Settings.VerifyAdmin(lead.ID, signed), dsv.KindDenied)
		w.wantKind(w.Nodes[0].Rep.Settings.VerifyBackup(lead.ID, signed), dsv.KindDenied)
		chain, childSecret, err := w.signer(lead.Text()).Child("", auth.Link{ExpiresMicros: time.Now().Add(time.Hour).UnixMicro()})
		w.Must(err)
		w.wantRefused(chain.Text(childSecret, 3), dsv.KindUnauthenticated)
	})
}

func TestAPrefixAdminLeavesOtherLoginsAlone(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		lead := auth.NewToken()
		w.set(prefixAdmin(lead))
		w.Must(w.put(lead, crypt.Must(teamRole("shop:read"))))
		binding := crypt.Must(auth.BindingSetting(dsv.Binding{
			PolicyItem: named("shop:job"), Issuer: "ci", Role: "shop:read",
			Audiences: []string{"dsv"}, Claims: map[string][]string{"sub": {subject}}, TTLSeconds: 30,
		}))
		w.Must(w.put(lead, binding))

		team, err := w.tryAs(0, "ci", "shop:job", w.issuer.Sign(job))
		w.Must(err)
		other, err := w.tryAs(0, "", "", w.issuer.Sign(job))
		if err != nil || other.Binding != "shop" || other.TTL != int64(ttl.Seconds()) {
			t.Fatalf("a login that names no binding: %+v, %v", other, err)
		}
		err = w.try(w.issuer.Sign(job.With(issuer.Claims{"ref_protected": false})))
		if faults := dsv.AsError(err).Faults; len(faults) != 2 || !strings.Contains(faults[1].Detail, "DSV_BINDING=ci/shop:job") {
			t.Errorf("a login that only the team's binding admits: %+v", faults)
		}
		both := *w.signer(other.Token).Chain.Pass
		teams := *w.signer(team.Token).Chain.Pass
		if teams.BindingID < both.BindingID {
			both, teams = teams, both
		}
		both.Others = teams.Admissions()
		w.wantReason("a gateway that adds the team's binding", w.endorse(both, w.issuer.Sign(job)), dsv.ReasonAmbiguous)
		logout := crypt.Must(auth.LogoutSetting(auth.LogoutTarget{Accessor: other.Accessor}, 0))
		w.wantKind(w.put(lead, logout), dsv.KindDenied)

		// Its grants outlive it, until an admin deletes them.
		w.Must(w.put(lead, auth.Revocation(lead.ID)))
		w.wantKind(w.put(lead, crypt.Must(teamRole("shop:late"))), dsv.KindDenied)
		w.works(team.Token)
		w.Must(w.put(w.Admin, auth.Deletion(auth.BindingType, binding.Id)))
		w.wantRefused(team.Token, dsv.KindUnauthenticated)
		w.works(other.Token)
	})
}
