package audit_test

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func (w *world) revokedTokens(t *testing.T) {
	w.store(t, "till", 1)
	token := w.issue(t, "fired", "till", "read")
	id := crypt.Must(auth.ParseToken([]byte(token))).ID
	child := func() string {
		var answer struct{ Token string }
		must(t, json.Unmarshal([]byte(w.expect(t, 200, 0, token, "POST /v1/token/children {}")), &answer))
		return answer.Token
	}
	revokedChild, orphan := child(), child()
	w.expect(t, 204, 0, revokedChild, "POST /v1/token/revoke")
	w.expect(t, 401, 0, revokedChild, "GET /v1/ns/till/secrets")

	// Whoever knows the id can make a token with it, and children of that.
	forged := auth.NewToken()
	forged.ID = id
	cluster := crypt.Must(setup.LoadTopology(w.Layout().Topology())).Cluster.ID
	chain, secret, err := auth.NewSigner(cluster, forged).Child("", auth.Link{ExpiresMicros: time.Now().Add(time.Hour).UnixMicro()})
	must(t, err)
	forge := func() {
		for _, text := range []dsv.Secret{forged.Text(), chain.Text(secret, 3)} {
			w.expect(t, 401, 0, string(text.Reveal()), "GET /v1/cluster")
		}
	}
	forge()

	w.ctl(t, 0, "token", "revoke", id)
	w.healthy(t)
	forge()
	w.expect(t, 401, 0, token, get("till", 0))
	w.expect(t, 403, 0, token, "GET /v1/till/data/K0")
	w.expect(t, 401, 0, orphan, "DELETE /v1/ns/till/secrets/K0")
	refused := `token:` + id + ` \(fired\) request - - unauthenticated 1 127.0.0.1 n1 `
	for _, caller := range []string{id, "fired"} {
		has(t, w.ctl(t, 0, "audit", "list", "--caller", caller), "!/v1/cluster",
			refused+`GET /v1/ns/\S+/secrets$`, refused+`GET /v1/ns/\S+/secrets/`, refused+`GET \S+/data/`, refused+"DELETE")
	}
	has(t, w.ctl(t, 0, "audit", "list", "--outcome", "unauthenticated"), `- request - - unauthenticated \d .* GET /v1/cluster`)
}

// withoutEndorsements returns the token of a login as anybody could make it who knows the caller's name and binding.
func withoutEndorsements(t *testing.T, token string) string {
	raw := crypt.Must(base64.RawURLEncoding.DecodeString(strings.TrimPrefix(token, "dsv.p.")))
	signer, err := auth.ParseSigner("", []byte(token))
	must(t, err)
	secret := raw[:len(raw)-len(signer.Chain.Encoded())]
	return string(auth.NewChain(auth.Chain{Pass: signer.Chain.Pass}).Text(dsv.SecretOf(secret), 3).Reveal())
}
