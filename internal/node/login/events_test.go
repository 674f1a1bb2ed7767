package login_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

func (w *world) jobOf(event string) string {
	return w.issuer.Sign(job.With(issuer.Claims{auth.EventClaim: event}))
}

func TestABindingMustNameTheEventsOfStrangers(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		for _, event := range []string{"push", "schedule", "workflow_dispatch", "release"} {
			w.Must(w.try(w.jobOf(event)))
		}
		for _, event := range []string{"pull_request_target", "workflow_run", "issue_comment", "issues", "watch", "not_invented_yet"} {
			w.wantReason(event, w.try(w.jobOf(event)), dsv.ReasonClaim)
		}

		w.rebind(func(b *dsv.Binding) { b.Claims[auth.EventClaim] = []string{"issue_comment", "pull_request*"} })
		w.wantReason("a wildcard", w.try(w.jobOf("pull_request_target")), dsv.ReasonClaim)
		named, err := w.tryAs(0, "", "", w.jobOf("issue_comment"))
		w.Must(err)

		w.rebind(func(b *dsv.Binding) { delete(b.Claims, auth.EventClaim) })
		w.wantRefused(named.Token, dsv.KindUnauthenticated)
	})
}

// The member decides by itself, whatever the gateway has checked.
func TestMembersEndorseTheEventsOfStrangersOnlyBelowTheirLevel(t *testing.T) {
	for level, want := range map[format.Level]dsv.Code{format.Events.Since() - 1: "", format.Events.Since(): dsv.ReasonClaim} {
		withWorldOptions(t, core.Options{Partitions: 2, Level: level}, func(t *testing.T, w *world) {
			text := w.jobOf("pull_request_target")
			w.wantReason("a login", w.try(text), want)

			key := crypt.Must(jwt.ParseKeySet([]byte(w.issuer.JWKS()), jwt.UseSignature)).Keys[0]
			token, signature, err := jwt.Parse([]byte(text))
			w.Must(err)
			b := w.policy().BindingNamed("ci", "shop")
			pass := auth.Pass{
				BindingID: b.ID, RoleID: b.Roles[0].ID, BindingRevision: 1, IssuerRevision: 1,
				Name: subject, ExpiresMicros: time.Now().Add(ttl).UnixMicro(),
			}
			_, err = w.Nodes[1].Logins.Endorse(t.Context(), "n1", &wire.Endorse{
				Pass: pass.Bytes(), UnsignedJwt: token.Unsigned, Key: key.Fingerprint[:],
				Proof: key.Prove(token, signature, jwt.Context{Cluster: w.Config().ClusterID, Pass: pass.Bytes()}),
			})
			w.wantReason("an endorsement", err, want)
		})
	}
}
