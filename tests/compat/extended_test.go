package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

// signingKey signs the JWTs of every sample's issuer. The nodes get its public key, and fetch nothing.
var signingKey = issuer.NewKey("ES256")

func (written sample) issuerURL() string { return "https://" + written.namespace + ".invalid" }

// jwt returns a JWT of the sample's issuer for the subject job.
func (written sample) jwt(audience string) string {
	now := time.Now().Unix()
	return signingKey.Sign(issuer.Claims{"iss": written.issuerURL(), "sub": "job", "aud": audience, "iat": now, "exp": now + 3600})
}

// keysFile returns a file with the public key of signingKey.
func keysFile(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "keys.json")
	must(t, os.WriteFile(file, []byte(issuer.JWKS(signingKey)), 0o600))
	return file
}

// writeExtended adds labels, limits, an expiry, a deleted version, a purge, a role, an issuer and a binding.
func (written *sample) writeExtended(t *testing.T, s site, bin string) {
	t.Helper()
	ctl := written.commands(t, s, bin)
	const object = `{"user":"shop"}`
	ctl(object, "secret put NS:LABELED - --json --label owner=billing --expires 30d")
	ctl("", "secret limits NS:LABELED --max-versions 7 --cas-required")
	written.values[written.namespace+":LABELED"] = []string{object}

	limits := "ns limits NS/limited --max-versions 1 --ttl 90d"
	if bin == release.Tree.Bin(t) { // Some releases lack the flag.
		limits += " --yes"
	}
	ctl("", limits)
	for _, value := range []string{"one", "two"} {
		ctl(value, "secret put NS/limited:TRIMMED -")
		ctl(value, "secret put NS:HIDDEN -")
	}
	ctl("", "secret delete NS:HIDDEN --versions 1")
	written.values[written.namespace+":HIDDEN"] = []string{hidden, "two"}
	ctl("gone", "secret put NS:PURGED -")
	ctl("", "secret purge NS:PURGED --yes")

	written.roleToken = filepath.Join(t.TempDir(), "role")
	ctl("", "role create NS --rule NS=read")
	ctl("", "token create --name NS-role --role NS --out", written.roleToken)
	ctl("", "issuer create NS --url", written.issuerURL(), "--keys-file", keysFile(t))
	ctl("", "binding create NS/job --role NS --subject job")
}

// readExtended adds the metadata of the secrets that c has, the limits of their namespaces, and the policy.
func (c *content) readExtended(t *testing.T, from *client.Client) {
	t.Helper()
	c.Metadata = map[string]dsv.Metadata{}
	c.Limits = map[string]dsv.NamespaceLimits{}
	for name := range c.Secrets {
		namespace, key, _ := strings.Cut(name, ":")
		path, err := dsv.ParsePath(namespace, key)
		must(t, err)
		metadata, err := from.Metadata(t.Context(), path, nil)
		must(t, err)
		metadata.Position = dsv.Position{}
		metadata.Level = 0 // It describes the log, and older nodes do not tell it.
		c.Metadata[name] = metadata
		limits, err := from.Limits(t.Context(), path.NS, nil)
		must(t, err)
		limits.Position = dsv.Position{}
		c.Limits[namespace] = limits
	}
	var err error
	c.Policy, err = from.Policy(t.Context())
	must(t, err)
	if len(c.Policy.Bindings) == 0 {
		c.Policy.Bindings = nil
	}
	for i, b := range c.Policy.Bindings {
		c.Policy.Bindings[i].Roles = listOf(b.Roles, b.Role)
		c.Policy.Bindings[i].RoleIDs = listOf(b.RoleIDs, b.RoleID)
	}
}

// checkExtended fails the test unless all has what writeExtended has added, and the site honours the role.
func (written sample) checkExtended(t *testing.T, s site, all content) {
	t.Helper()
	labeled := written.namespace + ":LABELED"
	metadata, version := all.Metadata[labeled], all.Secrets[labeled].Versions[0]
	if metadata.Labels.Get("owner") != "billing" || metadata.Limits.MaxVersions != 7 || !version.JSON || version.Expires.IsZero() {
		t.Errorf("%s has %+v and %+v", labeled, metadata, version)
	}
	trimmed := written.namespace + "/limited:TRIMMED"
	if m := all.Metadata[trimmed]; m.Effective.MaxVersions != 1 || m.OldestVersion != 2 {
		t.Errorf("%s has %+v", trimmed, m)
	}
	if purged, ok := all.Secrets[written.namespace+":PURGED"]; ok {
		t.Errorf("the purged secret is %+v", purged)
	}
	if err := written.read(t, s, written.roleToken); err != nil {
		t.Errorf("the token with a role cannot read: %v", err)
	}
}

// read reads one of the sample's secrets with the token in a file.
func (written sample) read(t *testing.T, s site, tokenFile string) error {
	t.Helper()
	path, err := dsv.ParsePath(written.namespace, "PLAIN")
	must(t, err)
	_, err = s.client(t, tokenFile, s.endpoints...).Get(t.Context(), path, nil)
	return err
}

// watchLogins has the old nodes give out tokens for a JWT and to a parent token, and revoke one of each. The check
// is that these tokens stay as they are, and that the same steps still work. A JWT's token lapses when most nodes are
// killed, so only tests/compat/upgrade can show that it lasts.
func (old *oldCluster) watchLogins(t *testing.T) check {
	t.Helper()
	s, written := old.site, old.samples[0]
	valid := map[string]bool{} // by the file of a token
	tempDir := t.TempDir       // These files outlast one run of the check.
	logIn := func(t *testing.T) {
		parent := s.client(t, written.activeToken, s.endpoints...)
		for _, revoke := range []bool{false, true} {
			login, err := parent.Login(t.Context(), dsv.LoginRequest{JWT: dsv.SecretOf([]byte(written.jwt("dsv")))})
			must(t, err)
			child, err := parent.CreateChildToken(t.Context(), time.Hour)
			must(t, err)
			tokens := []dsv.Secret{child.Token}
			if revoke {
				tokens = append(tokens, login.Token)
			}
			for _, token := range tokens {
				file := filepath.Join(tempDir(), "token")
				must(t, os.WriteFile(file, token.Reveal(), 0o600))
				valid[file] = !revoke
				if revoke {
					must(t, s.client(t, file, s.endpoints...).RevokeSelf(t.Context()))
				}
			}
		}
	}
	logIn(t)
	return check{"logins", func(t *testing.T) {
		for file, want := range valid {
			err := written.read(t, s, file)
			if want && err != nil || !want && dsv.KindOf(err) != dsv.KindUnauthenticated {
				t.Errorf("a token was valid: %v, and now gets: %v", want, err)
			}
		}
		logIn(t)
	}}
}
