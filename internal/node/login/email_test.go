package login_test

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

func TestNoBindingGoesByAnUnverifiedAddress(t *testing.T) {
	for level, refusal := range map[format.Level]dsv.Code{format.VerifiedEmail.Since() - 1: "", format.VerifiedEmail.Since(): dsv.ReasonClaim} {
		withWorldOptions(t, core.Options{Partitions: 2, Level: level}, func(t *testing.T, w *world) {
			named, bound := group("named", "deploy"), group("bound", "deploy")
			named.NameClaim = "email"
			bound.Claims["/email"] = []string{"bea@example.com"}
			for _, b := range []dsv.Binding{named, bound, group("plain", "deploy")} {
				w.set(auth.BindingSetting(b))
			}
			for _, tt := range []struct {
				binding  string
				verified any
				want     dsv.Code
			}{
				{"named", false, refusal},
				{"named", "false", refusal},
				{"bound", false, refusal},
				{"named", nil, refusal},
				{"named", true, ""},
				{"named", "true", ""},
				{"plain", nil, ""},
				{"plain", false, ""},
			} {
				claims := person("7", tt.binding).With(issuer.Claims{"email": "bea@example.com", auth.EmailVerifiedClaim: tt.verified})
				_, err := w.tryAs(0, "ci", tt.binding, w.issuer.Sign(claims))
				w.wantReason(tt.binding, err, tt.want)
			}
		})
	}
}
