package integration

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/issuer"
	"github.com/dsvault/dsv/tests/kit/long"
)

func TestANewClusterHasItsOwnAudience(t *testing.T) {
	long.Slow(t)
	embeddedOnly(t)
	ctx, dir := t.Context(), t.TempDir()
	c, err := cluster.Start(ctx, cluster.Options{Dir: dir, Nodes: 3, Quorum: dsv.Quorum{N: 3, K: 2, W: 3}, Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	own := crypt.Must(setup.LoadTopology(c.Layout().Topology())).Audience
	if !dsv.IsClusterAudience(own) || !strings.Contains(c.InitOutput(), "DSV_AUDIENCE="+own) {
		t.Fatalf("the audience is %q, and init has printed:\n%s", own, c.InitOutput())
	}
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	expect := func(succeeds bool, want string, args ...string) string {
		t.Helper()
		out, err := c.Ctl(ctx, args...).CombinedOutput()
		if (err == nil) != succeeds || !strings.Contains(string(out), want) {
			t.Fatalf("dsvctl %v: want %q, got %v:\n%s", args, want, err, out)
		}
		return string(out)
	}
	key := issuer.NewKey("ES256")
	write("keys.json", issuer.JWKS(key))
	const access = `
roles: {shop: {rules: [{prefix: shop, verbs: read}]}}
issuers: {ci: {url: "https://ci.invalid", keys_file: keys.json}}
bindings: {ci/file: {role: shop, subject: job}}`

	expect(false, "cannot have the audience dsv,", "access", "apply", write("shared.yaml", strings.Replace(access, "job", "job, audience: dsv", 1)))
	expect(false, "there is no role", "role", "show", "shop")
	expect(true, own, "access", "apply", write("access.yaml", access))
	expect(true, own, "binding", "create", "ci/flags", "--role", "shop", "--subject", "job")
	exported := expect(true, "ci/file", "access", "export")
	if strings.Contains(exported, own) {
		t.Errorf("the export fits no other cluster:\n%s", exported)
	}

	api := crypt.Must(c.Client())
	defer api.Close()
	for _, foreign := range []string{dsv.SharedAudience, "dsv-0123456789ab"} {
		s := crypt.Must(auth.BindingSetting(dsv.Binding{
			PolicyItem: dsv.PolicyItem{Name: "http"}, Issuer: "ci", Role: "shop", Audiences: []string{foreign}, Claims: map[string][]string{"sub": {"job"}},
		}))
		if err := c.PutAdminSetting(ctx, api, s); err == nil || !strings.Contains(err.Error(), "other clusters see") {
			t.Errorf("a signed binding with the audience %s: %v", foreign, err)
		}
	}

	logIn := func(audience string) error {
		jwt := key.Sign(issuer.Claims{"iss": "https://ci.invalid", "sub": "job", "aud": audience})
		_, err := api.Login(ctx, dsv.LoginRequest{JWT: dsv.SecretOf([]byte(jwt))})
		return err
	}
	if err := cluster.Retry(ctx, time.Minute, func() error { return logIn(own) }); err != nil {
		t.Error(err)
	}
	refusal, _ := errors.AsType[*dsv.Error](logIn(dsv.SharedAudience))
	if refusal == nil || len(refusal.Faults) == 0 || refusal.Faults[0].Code != dsv.ReasonAudience {
		t.Errorf("a JWT for the shared audience: %v", refusal)
	}
}
