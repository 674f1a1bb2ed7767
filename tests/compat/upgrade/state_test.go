package upgrade

import (
	"os"
	"path/filepath"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

// labeledPath is a secret with labels, limits, an expiry and versions in several states.
func (w *world) labeledPath() dsv.Path { return w.path(len(w.told)) }

func (w *world) writeLabeled() {
	ctx, p := w.t.Context(), w.labeledPath()
	must := func(_ any, err error) {
		w.t.Helper()
		if err != nil {
			w.t.Fatal(err)
		}
	}
	for _, value := range []string{"1", "2", "3"} {
		must(w.all.Put(ctx, p, dsv.SecretOf([]byte(value)), nil))
	}
	labels, _ := dsv.LabelsOf(map[string]string{"owner": "billing"})
	must(w.all.SetMetadata(ctx, p, dsv.MetadataChange{Labels: labels}, nil))
	must(w.all.SetLimits(ctx, p.NS, dsv.LimitsChange{MaxVersions: new(int64(3))}, nil))
	must(w.all.DeleteVersions(ctx, p, []uint64{2}, nil))
	must(w.all.Put(ctx, p, dsv.SecretOf([]byte("{}")), &client.WriteOptions{JSON: true, TTL: time.Hour}))
}

// checkLabeled reads at every node what writeLabeled has written.
func (w *world) checkLabeled() {
	for i := range w.Nodes() {
		c := w.client(i)
		for version, want := range map[uint64]dsv.Code{1: dsv.CodeDestroyed, 2: dsv.CodeDeleted, 3: ""} {
			if _, err := c.Get(w.t.Context(), w.labeledPath(), &dsv.ReadOptions{Version: version}); dsv.CodeOf(err) != want {
				w.t.Errorf("%s reads version %d: %v, want the code %q", w.NodeID(i), version, err, want)
			}
		}
		f, err := c.Get(w.t.Context(), w.labeledPath(), nil)
		if err != nil || f.Version != 4 || !f.JSON || f.Expires.IsZero() || f.Labels.Get("owner") != "billing" {
			w.t.Errorf("%s reads %+v: %v", w.NodeID(i), f, err)
		}
	}
}

const issuerURL = "https://issuer.invalid"

var issuerKey = issuer.NewKey("ES256")

// addIssuer sets up an issuer whose key the nodes get in a file, and lets its subject job read what the test writes.
func (w *world) addIssuer(name string, flags ...string) {
	keys := filepath.Join(w.t.TempDir(), "keys.json")
	if err := os.WriteFile(keys, []byte(issuer.JWKS(issuerKey)), 0o600); err != nil {
		w.t.Fatal(err)
	}
	for _, args := range [][]string{
		{"role", "create", name, "--rule", "upgrade=read"},
		append([]string{"issuer", "create", name, "--url", issuerURL, "--keys-file", keys}, flags...),
		{"binding", "create", name + "/job", "--role", name, "--subject", "job"},
	} {
		if out, err := w.Ctl(w.t.Context(), args...).CombinedOutput(); err != nil {
			w.t.Fatalf("%v\n%s", err, out)
		}
	}
}

// loginRequest has a JWT of the subject job.
func loginRequest(audience string) dsv.LoginRequest {
	now := time.Now().Unix()
	jwt := issuerKey.Sign(issuer.Claims{"iss": issuerURL, "sub": "job", "aud": audience, "iat": now, "exp": now + 3600})
	return dsv.LoginRequest{JWT: dsv.SecretOf([]byte(jwt))}
}

// logIn sets up an ordinary issuer, and logs in with one of its JWTs.
func (w *world) logIn() dsv.Login {
	w.addIssuer("jobs")
	login, err := w.all.Login(w.t.Context(), loginRequest("dsv"))
	if err != nil {
		w.t.Fatal(err)
	}
	return login
}

// checkLogin reads at every node with the token of a login.
func (w *world) checkLogin(login dsv.Login) {
	for i := range w.Nodes() {
		c, err := client.New(client.Config{Endpoints: []string{w.Endpoint(i)}, CAFile: w.Layout().CACert(), Token: login.Token})
		if err != nil {
			w.t.Fatal(err)
		}
		if _, err := c.Get(w.t.Context(), w.labeledPath(), nil); err != nil {
			w.t.Errorf("%s refuses the login from before the upgrade: %v", w.NodeID(i), err)
		}
		c.Close()
	}
}
