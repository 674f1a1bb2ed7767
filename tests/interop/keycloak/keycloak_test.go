package keycloak

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/ctl/oidc"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestLogins(t *testing.T) {
	if os.Getenv("KEYCLOAK") == "" {
		t.Skip("tests/interop/keycloak/run.sh runs this")
	}
	ports, err := dev.FreePorts(2)
	must(t, err)
	issuer := fmt.Sprintf("https://127.0.0.1:%d/realms/corp", ports[0])
	c, err := cluster.Start(t.Context(), cluster.Options{Dir: t.TempDir(), SharedAudience: true, Bin: os.Getenv("DSV_TEST_BIN"), Configure: signInAt(issuer)})
	must(t, err)
	defer c.Close()
	fingerprint, err := c.Protect(t.Context(), "pay")
	must(t, err)

	t.Setenv("DSV_TEST_CONSOLE", c.Endpoint(0))
	t.Setenv("DSV_TEST_CALLBACK_PORT", fmt.Sprint(ports[1]))
	ca := startKeycloak(t, ports[0])
	must(t, cluster.Retry(t.Context(), 10*time.Minute, func() error {
		_, err := oidc.Discover(t.Context(), oidc.Config{URL: issuer, CAFile: ca})
		return err
	}))

	cases := exec.CommandContext(t.Context(), "node", "--test-reporter=spec", "logins.mjs")
	cases.Env = append(c.Ctl(t.Context()).Env,
		"DSV_TEST_BIN="+filepath.Dir(c.Program("dsvctl")),
		"DSV_TEST_CALLBACK_PORT="+fmt.Sprint(ports[1]),
		"DSV_TEST_FINGERPRINT="+fingerprint,
		"DSV_TEST_PROVIDER="+issuer,
		"DSV_TEST_PROVIDER_CA="+ca)
	cases.Stdout = os.Stdout
	cases.Stderr = os.Stderr
	must(t, cases.Run())
}

func signInAt(issuer string) func(*cluster.Cluster, int) error {
	return func(c *cluster.Cluster, i int) error {
		f, err := os.OpenFile(c.Layout().NodeConfig(c.NodeID(i)), os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		endpoints := issuer + "/protocol/openid-connect"
		_, err = fmt.Fprintf(f, "console: {authorization_url: %q, token_url: %q, client_id: console}\n", endpoints+"/auth", endpoints+"/token")
		return errors.Join(err, f.Close())
	}
}

// startKeycloak imports the realm of this folder, in which Keycloak fills in variables. It returns the file of its CA.
func startKeycloak(t *testing.T, port int) string {
	ca, err := identity.NewCA("corp", time.Hour)
	must(t, err)
	cert, key, err := ca.Issue(identity.RoleNode, "keycloak", []string{"127.0.0.1"}, time.Hour)
	must(t, err)
	dir := t.TempDir()
	files := identity.Files{CA: filepath.Join(dir, "ca.crt"), Cert: filepath.Join(dir, "tls.crt"), Key: filepath.Join(dir, "tls.key")}
	must(t, identity.WriteFiles(files, ca.PEM(), cert, key))

	home := os.Getenv("KEYCLOAK")
	must(t, exec.Command("install", "-D", "-t", filepath.Join(home, "data/import"), "corp-realm.json").Run())
	server := exec.Command(filepath.Join(home, "bin/kc.sh"), "start", "--optimized", "--import-realm", "--cache=local",
		"--log-level=warn", "--hostname-strict=false", "--http-host=127.0.0.1", fmt.Sprint("--https-port=", port),
		"--https-certificate-file="+files.Cert, "--https-certificate-key-file="+files.Key)
	server.Env = append(os.Environ(), "JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1")
	server.Stdout = os.Stdout
	server.Stderr = os.Stderr
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM} // kc.sh passes it on to Java.
	must(t, server.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-server.Process.Pid, syscall.SIGKILL)
		_ = server.Wait()
	})
	return files.CA
}
