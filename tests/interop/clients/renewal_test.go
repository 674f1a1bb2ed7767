package clients

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/issuer"
)

// renewal lets the agent hold a periodic token for a Nomad task's claims. It must keep that token beyond its first expiry,
// and through an update that widens the binding. After any other update, it must log in again.
func (l loginSite) renewal(t *testing.T) {
	const binding = "jwt/nomad --claim nomad_namespace=shop --claim nomad_job_id=web --period 15s"
	l.bind(t, binding)
	update := func(more string) { l.dsvctl(t, strings.Fields("binding update --role shop "+binding+more)...) }
	jwt := l.issuer.Sign(issuer.Claims{"aud": "dsv", "sub": "global:shop:web", "nomad_namespace": "shop", "nomad_job_id": "web"})
	const config = `auto_auth {
		method "jwt" { config = { path = "jwt", role = "nomad", remove_jwt_after_reading = false } }
		sink "file" { config = { path = "token" } }
	}`
	dir := t.TempDir()
	writeFile(t, dir, "jwt", jwt)
	cmd := l.with("").command(t, "bao", "agent", "-config", writeFile(t, dir, "agent.hcl", config))
	cmd.Dir = dir
	background(t, cmd)
	current := func() string { return awaitText(t, filepath.Join(dir, "token"), "dsv.") }
	awaitStatus := func(token func() string, want string) {
		await(t, func() error {
			if status := l.with(token()).call(t, "GET", "secret/data/shop/api", "")["status"]; status != want {
				return fmt.Errorf("the token gets %s, want %s", status, want)
			}
			return nil
		})
	}

	first := current()
	update(" --claim nomad_job_id=api")
	abandoned := l.must(t, "POST", "auth/jwt/login", fmt.Sprintf(`{"role":"nomad","jwt":%q}`, jwt)).text("auth.client_token")
	awaitStatus(func() string { return abandoned }, "403")
	l.with(first).must(t, "GET", "secret/data/shop/api", "")
	if current() != first {
		t.Error("the agent has logged in again")
	}

	update("")
	awaitStatus(func() string { return first }, "403")
	l.with(first).call(t, "GET", "secret/data/shop/api", "").want(t, `errors.1="invalid token"`)
	awaitStatus(current, "200")
}
