package clients

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/issuer"
)

// TestMove follows the guide from a real OpenBao. The same clients must pass before and after, with only the address
// and the CA changed.
func TestMove(t *testing.T) {
	if tools == "" {
		t.Skip("make test-clients runs this")
	}
	const page = "guide/leave-vault.md"
	bao := startOpenBao(t)
	provider := issuer.Start(t)
	dir := t.TempDir()
	jwt := writeFile(t, dir, "job.jwt", provider.Sign(issuer.Claims{"aud": "vault", "sub": "job", "team": "shop"}))

	bao.mount(t, "kv/prod")
	bao.mount(t, "kv/test")
	setUp := bao.command(t, "python3", "testdata/move/setup.py", provider.URL, provider.CA, examples(t, page, "hcl")[0])
	mover := bao.with(output(t, setUp))
	t.Run("before", func(t *testing.T) { runTeamClients(t, bao, jwt) })

	s := startDSV(t)
	steps := mover.command(t, "sh", "-exc", strings.Join(examples(t, page, "sh"), ""))
	steps.Dir = dir
	steps.Env = append(steps.Env, "PATH="+s.cluster.Program("")+":"+os.Getenv("PATH"),
		"DSV_ADDR="+strings.Join(s.cluster.Endpoints(), ","), "DSV_CA="+s.caFile, "DSV_TOKEN="+s.token,
		"DSV_ADMIN_TOKEN_FILE="+s.cluster.Layout().AdminToken())
	printed := output(t, steps)
	t.Log(printed, "\n", awaitText(t, filepath.Join(dir, "access.yaml"), "ci/jwt/shop"))
	for _, want := range []string{"transit/encrypt/shop", "prod-2"} {
		if !strings.Contains(printed, want) {
			t.Errorf("the steps did not print %q", want)
		}
	}

	bao.must(t, "PUT", "sys/seal", "")
	t.Run("after", func(t *testing.T) { runTeamClients(t, s.server, jwt) })
	reports := s.with(strings.TrimSpace(awaitText(t, filepath.Join(dir, "reports.token"), "dsv.")))
	reports.must(t, "GET", "legacy/smtp", "").want(t, `data.password="mail"`)
}

// runTeamClients runs hvac and an agent, which both log in with the JWT in a file.
func runTeamClients(t *testing.T, s server, jwt string) {
	s = s.with("")
	output(t, s.command(t, "python3", "testdata/move/client.py", jwt))

	config, err := os.ReadFile("testdata/move/agent.hcl")
	check(t, err)
	dir := t.TempDir()
	check(t, os.Symlink(jwt, filepath.Join(dir, "job.jwt")))
	agent := s.command(t, "bao", "agent", "-config", writeFile(t, dir, "agent.hcl", string(config)))
	agent.Dir = dir
	output(t, agent)
	awaitText(t, filepath.Join(dir, "passwords.txt"), "prod-2 test-1 mail")
}
