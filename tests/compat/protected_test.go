package compat

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// protectedPrefix is protected on each site of level 6. Every sample has one secret there, named like its namespace.
const protectedPrefix = "protected"

// protect has the dsvctl in bin protect the prefix, and make an end-to-end token for it.
func (s *site) protect(t *testing.T, bin string) {
	t.Helper()
	s.mustCtl(t, bin, "protect", protectedPrefix, "--yes", "--dir", s.lay.Dir, "--with", s.lay.OperatorKey(1))
	token := filepath.Join(t.TempDir(), "end-to-end")
	s.mustCtl(t, bin, "token", "create", "--end-to-end", "--name", "end-to-end", "--prefix", protectedPrefix,
		"--verb", "read,list,history,create,update", "--out", token)
	s.pin(t, token)
}

// pin gives the site's end-to-end clients a token, and the fingerprint that the cluster directory has now.
func (s *site) pin(t *testing.T, tokenFile string) {
	t.Helper()
	dir, err := setup.View(s.lay.Dir)
	must(t, err)
	protection, err := protect.Known(dir)
	must(t, err)
	s.fingerprint = protection.Fingerprint
	s.endToEndToken = tokenFile
}

// endToEndCtl runs the dsvctl in bin with the end-to-end token, and fails the test on an error.
func (s site) endToEndCtl(t *testing.T, bin, stdin string, args ...string) string {
	t.Helper()
	cmd := s.command(t, bin, args...)
	cmd.Env = append(cmd.Env, "DSV_TOKEN_FILE="+s.endToEndToken, "DSV_FINGERPRINT="+s.fingerprint)
	out, err := run(cmd, stdin)
	must(t, err)
	return out
}

// useEndToEndChild has the dsvctl in bin make a child, and revoke it by the accessor that the members tell the child.
func (s site) useEndToEndChild(t *testing.T, bin string) {
	t.Helper()
	child := filepath.Join(t.TempDir(), "child")
	s.endToEndCtl(t, bin, "", "token", "child", "--out", child)
	var who dsv.Identity
	must(t, json.Unmarshal([]byte(s.endToEndCtl(t, bin, "", "whoami", "--token-file", child, "-o", "json")), &who))
	s.endToEndCtl(t, bin, "", "token", "revoke", who.Accessor)
}

// writeProtected has the dsvctl in bin split two versions of a secret itself, and combine one again.
func (written *sample) writeProtected(t *testing.T, s site, bin string) {
	t.Helper()
	path := protectedPrefix + ":" + written.namespace
	written.values[path] = []string{"small", strings.Repeat("large", 20<<10)}
	for _, value := range written.values[path] {
		s.endToEndCtl(t, bin, value, "secret", "put", path, "-")
	}
	if got := s.endToEndCtl(t, bin, "", "secret", "get", path, "--version", "1"); got != "small" {
		t.Errorf("%s reads as %q end to end", path, got)
	}
}

// readProtected adds the protected secrets, as the tree's end-to-end client reads them. The gateway must refuse each.
func (c *content) readProtected(t *testing.T, s site, gateway *client.Client) {
	t.Helper()
	who, err := gateway.WhoAmI(t.Context())
	must(t, err)
	c.Protected = who.Protected

	direct, err := e2e.New(client.Config{Endpoints: s.endpoints, TokenFile: s.endToEndToken, Fingerprint: s.fingerprint, Timeout: limit})
	must(t, err)
	defer direct.Close()
	namespace, err := dsv.ParseNamespace(protectedPrefix)
	must(t, err)
	names, err := direct.List(t.Context(), namespace, nil)
	must(t, err)
	for _, listed := range names.Names {
		path, err := dsv.ParsePath(protectedPrefix, listed.Key)
		must(t, err)
		c.Secrets[path.String()] = readSecret(t, direct, protectedPrefix, listed, dsv.Strict)
		if _, err := gateway.Get(t.Context(), path, nil); dsv.CodeOf(err) != dsv.CodeProtected {
			t.Errorf("an ordinary token asks for %s, and gets: %v", path, err)
		}
	}
}
