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
	printed := s.moveFrom(t, mover, dir, consoleScript(t, page))
	t.Log(printed, "\n", awaitText(t, filepath.Join(dir, "access.yaml"), "ci/jwt/shop"))
	for _, want := range []string{"transit/encrypt/shop", "prod-2"} {
		if !strings.Contains(printed, want) {
			t.Errorf("the steps did not print %q", want)
		}
	}

	t.Run("after", func(t *testing.T) { runTeamClients(t, s.server, jwt) })
	reports := s.with(strings.TrimSpace(awaitText(t, filepath.Join(dir, "reports.token"), "dsv.")))
	reports.must(t, "GET", "legacy/smtp", "").want(t, `data.password="mail"`)

	t.Run("pods in a namespace", func(t *testing.T) { movePods(t, bao, loginSite{site: s, issuer: provider}) })
}

// consoleScript returns the commands of a page's console blocks. A command may fail with the code that its comment states.
func consoleScript(t *testing.T, page string) string {
	var script strings.Builder
	for line := range strings.Lines(strings.Join(examples(t, page, "console"), "")) {
		if command, ok := strings.CutPrefix(line, "$ "); ok {
			script.WriteString(strings.Replace(command, "# exits with", "|| test $? =", 1))
		}
	}
	return script.String()
}

// moveFrom runs a script of DSV's administrator, for whom the variables of Vault name the old server.
func (s site) moveFrom(t *testing.T, old server, dir, script string) string {
	cmd := old.command(t, "sh", "-exc", script)
	cmd.Dir = dir
	cmd.Env = append(cmd.Env, "PATH="+s.cluster.Program("")+":"+os.Getenv("PATH"),
		"DSV_ADDR="+strings.Join(s.cluster.Endpoints(), ","), "DSV_CA="+s.caFile, "DSV_TOKEN="+s.token,
		"DSV_ADMIN_TOKEN_FILE="+s.cluster.Layout().AdminToken())
	return output(t, cmd)
}

// movePods moves a namespace of OpenBao with a Kubernetes role. Pods log in only at DSV, since OpenBao would need an
// API server.
func movePods(t *testing.T, bao server, l loginSite) {
	const header = "X-Vault-Namespace: eu"
	bao.must(t, "POST", "sys/namespaces/eu", "{}")
	bao.mount(t, "apps", header)
	bao.must(t, "PUT", "apps/data/db", `{"data":{"password":"eu-1"}}`, header)
	bao.must(t, "PUT", "sys/policies/acl/web", `{"policy":"path \"apps/data/db\" {capabilities=[\"read\"]}"}`, header)
	bao.must(t, "POST", "sys/auth/k8s", `{"type":"kubernetes"}`, header)
	bao.must(t, "POST", "auth/k8s/role/web",
		`{"bound_service_account_names":"web","bound_service_account_namespaces":"shop-*","policies":"web"}`, header)

	dir := t.TempDir()
	writeFile(t, dir, "keys.json", l.issuer.JWKS())
	l.moveFrom(t, bao, dir, `export VAULT_NAMESPACE=eu
		dsvctl role import vault: --out eu.yaml --accept read,kubernetes \
			--keys-file k8s=keys.json --audience k8s=dsv --issuer-url k8s=`+l.issuer.URL+`
		dsvctl access apply eu.yaml --yes # Any namespace can be named shop-*.
		dsvctl secret import --history --mounts -n eu vault:`)

	login := l.login(t, "PUT", "k8s", "web", l.issuer.Sign(pod("shop-1", "web")), header)
	login.want(t, "status=200")
	l.with(login.text("auth.client_token")).must(t, "GET", "apps/data/db", "", header).want(t, `data.data.password="eu-1"`)
	for _, stranger := range []issuer.Claims{pod("bank", "web"), pod("shop-1", "other")} {
		l.login(t, "PUT", "k8s", "web", l.issuer.Sign(stranger), header).want(t, "status=403")
	}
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
