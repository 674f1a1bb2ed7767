package main

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/issuer"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/workload"
)

// TestAccessScripts runs scripts against five real nodes, each with an issuer of its own on loopback.
// Those in testdata/policy, testdata/team and testdata/grant run by themselves, because access apply deletes what others have made.
func TestAccessScripts(t *testing.T) {
	long.Slow(t)
	clusterDir := t.TempDir()
	c, err := dev.Start(t.Context(), dev.Options{Dir: clusterDir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	for _, dir := range []string{"policy", "team", "login", "grant"} {
		t.Run(dir, func(t *testing.T) {
			testscript.Run(t, testscript.Params{
				Dir: filepath.Join("testdata", dir), RequireExplicitExec: true,
				Setup: func(env *testscript.Env) error {
					for _, line := range c.Exports() {
						name, value, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
						env.Setenv(name, strings.Trim(value, "'"))
					}
					env.Setenv("HOME", env.WorkDir)
					env.Setenv("EVERYDAY", "--token-file="+env.Getenv("DSV_TOKEN_FILE"))
					env.Setenv("OPERATOR", "--admin-token-file="+setup.Layout{Dir: clusterDir}.OperatorKey(1))
					return startIssuers(t, env)
				},
				Cmds: map[string]func(*testscript.TestScript, bool, []string){
					"code": code, "mode": mode, "await": awaitText, "jwt": writeJWT, "visit": visit,
				},
			})
		})
	}
}

type issuerKey struct{}

// startIssuers gives a script $ISSUER with issuer.pem and keys.json, a GitHub $RUNNER, and a SPIFFE $AGENT with bundle.json.
func startIssuers(t *testing.T, env *testscript.Env) error {
	i := issuer.Start(t)
	i.ServeUser(issuer.Claims{"sub": "7", "email": "bea@example.com", "email_verified": true, "groups": []string{"all", "dev"}})
	env.Values[issuerKey{}] = i
	env.Setenv("ISSUER", i.URL)

	runner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer job" || r.FormValue("api-version") != "2.0" {
			http.Error(w, "no", http.StatusForbidden)
			return
		}
		_ = json.NewEncoder(w).Encode(map[string]string{"value": i.Sign(issuer.Claims{
			"aud": r.FormValue("audience"), "sub": "repo:acme/shop:ref:refs/heads/main", "repository": "acme/shop", "ref": "refs/heads/main",
		})})
	}))
	env.Defer(runner.Close)
	env.Setenv("RUNNER", runner.URL+"/idtoken?api-version=2.0")

	key := issuer.NewKey("ES256")
	key.Use = "jwt-svid"
	agent, address := workload.Start(t)
	agent.SignJWTs(func(audience []string) string {
		return key.Sign(issuer.Claims{"sub": "spiffe://example.org/shop/web", "aud": audience})
	})
	env.Setenv("AGENT", address)

	write := func(name, text string) error {
		return os.WriteFile(filepath.Join(env.WorkDir, name), []byte(text), 0o600)
	}
	return errors.Join(write("issuer.pem", i.CA), write("keys.json", i.JWKS()), write("bundle.json", issuer.JWKS(key)))
}

// writeJWT puts a JWT of the script's issuer into a file and into $JWT: jwt FILE CLAIM=VALUE…
func writeJWT(ts *testscript.TestScript, _ bool, args []string) {
	claims := issuer.Claims{"aud": "dsv"}
	for _, arg := range args[1:] {
		name, value, _ := strings.Cut(arg, "=")
		claims[name] = value
	}
	text := ts.Value(issuerKey{}).(*issuer.Issuer).Sign(claims)
	ts.Setenv("JWT", text)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(text+"\n"), 0o600))
}

// visit waits for a URL in a file, removes the file, and opens the URL as a browser does: visit FILE [SUFFIX]
func visit(ts *testscript.TestScript, _ bool, args []string) {
	const pattern = `(https://127\.0\.0\.1:\S+)\n`
	awaitText(ts, false, []string{pattern, args[0]})
	url := regexp.MustCompile(pattern).FindStringSubmatch(ts.ReadFile(args[0]))[1]
	ts.Check(os.Remove(ts.MkAbs(args[0])))
	resp, err := ts.Value(issuerKey{}).(*issuer.Issuer).Client().Get(url + strings.Join(args[1:], ""))
	ts.Check(err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		ts.Fatalf("the browser gets %s", resp.Status)
	}
}

// TestEndToEndLoginScript has a cluster of its own, because it applies access files.
func TestEndToEndLoginScript(t *testing.T) {
	long.Slow(t)
	c, params := scriptCluster(t, "pay")
	ordinary := params.Setup
	params.Files = []string{"testdata/end-to-end-login/logins.txtar"}
	params.Cmds = map[string]func(*testscript.TestScript, bool, []string){
		"code": code, "mode": mode, "await": awaitText, "jwt": writeJWT, "visit": visit,
	}
	params.Setup = func(env *testscript.Env) error {
		if err := ordinary(env); err != nil {
			return err
		}
		env.Setenv("HOME", env.WorkDir)
		env.Setenv("FINGERPRINT", c.Fingerprint())
		env.Setenv("EVERYDAY", "--token-file="+env.Getenv("DSV_TOKEN_FILE"))
		return startIssuers(t, env)
	}
	testscript.Run(t, params)
}
