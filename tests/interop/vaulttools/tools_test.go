package vaulttools

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/issuer"
	"github.com/dsvault/dsv/tests/kit/scripts"
)

func TestTools(t *testing.T) {
	tools := os.Getenv("DSV_TEST_VAULT_TOOLS")
	if tools == "" {
		t.Skip("make test-vault-tools runs this")
	}
	c, err := cluster.Start(t.Context(), cluster.Options{Dir: t.TempDir(), SharedAudience: true})
	check(t, err)
	t.Cleanup(func() { check(t, c.Close()) })
	token, err := c.Token()
	check(t, err)
	jwt := trustIssuer(t, c).Sign(issuer.Claims{"aud": "dsv", "sub": "job"})

	variables := map[string]string{
		"DSV_ADDR":             c.Endpoint(0),
		"DSV_CA":               c.Layout().CACert(),
		"DSV_TOKEN_FILE":       c.Layout().Token(),
		"DSV_ADMIN_TOKEN_FILE": c.Layout().AdminToken(),
		"VAULT_ADDR":           c.Endpoint(0),
		"VAULT_CACERT":         c.Layout().CACert(),
		"VAULT_TOKEN":          string(token.Reveal()),
		"JWT":                  jwt,
		"TERRAFORM_PLUGINS":    filepath.Join(tools, "hashicorp", "plugins"),
		"PYTHONPATH":           filepath.Join(tools, "ansible"),
		"CHECKPOINT_DISABLE":   "1", // HashiCorp's programs would ask for newer versions.
	}
	testscript.Run(t, testscript.Params{
		Dir:  "testdata",
		Cmds: scripts.Commands(),
		Setup: func(env *testscript.Env) error {
			for name, value := range variables {
				env.Setenv(name, value)
			}
			if err := os.WriteFile(filepath.Join(env.WorkDir, "jwt"), []byte(jwt), 0o600); err != nil {
				return err
			}
			return scripts.Prepare(env, 3)
		},
	})
}

func trustIssuer(t *testing.T, c *cluster.Cluster) *issuer.Issuer {
	provider := issuer.Start(t)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	check(t, os.WriteFile(ca, []byte(provider.CA), 0o600))
	if out, err := c.Ctl(t.Context(), "issuer", "create", "jwt", "--url", provider.URL, "--ca-file", ca).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return provider
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
