package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
)

// A node in foreign hands does not choose which files an export writes.
func TestExportStaysInItsFolder(t *testing.T) {
	getenv := nodeThatSays(t, `{"names":[{"key":"x/../../victim"}],"value":"eA=="}`)
	dir, said := t.TempDir(), new(strings.Builder)
	root := newRoot(&app{stdout: said, stderr: said, getenv: getenv})
	root.SetArgs([]string{"secret", "export", "-n", "a", filepath.Join(dir, "out") + "/"})
	err := root.ExecuteContext(t.Context())
	if left, _ := os.ReadDir(dir); err == nil || !strings.Contains(err.Error(), "no secret can have") || len(left) > 0 {
		t.Errorf("%v, and wrote %v\n%s", err, left, said)
	}
}

// A shell evaluates a word that it has completed, and scripts loop over lists. A node must not get a command in there.
func TestANodeChoosesNoWordsForTheShell(t *testing.T) {
	for name, honest := range map[string]bool{"a/b": true, "a/$(id)": false} {
		getenv := nodeThatSays(t, `{"namespaces":["`+name+`"],"names":[{"key":"`+name[2:]+`"}]}`)
		for _, line := range []string{"__complete secret list -n a", "__complete token create --prefix a", "__complete secret get a/", "__complete secret get a:", "ns list", "secret list -r -n a"} {
			said := new(strings.Builder)
			root := newRoot(&app{stdout: said, stderr: io.Discard, getenv: getenv})
			root.SetOut(said)
			root.SetErr(io.Discard)
			root.SetArgs(strings.Fields(line))
			_ = root.ExecuteContext(t.Context())
			if got := said.String(); strings.Contains(got, "$(") || honest && !strings.Contains(got, "a/b") && !strings.Contains(got, "a:b") {
				t.Errorf("%s, for %s: %q", line, name, got)
			}
		}
	}
}

// A node answers the first question for the template, and then for no lines at all.
func TestEditRefusesAnAnswerForAnotherFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "app.dsv")
	if err := os.WriteFile(file, []byte("A=secret(A)\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	node := nodeThatSays(t, `{"references":[{"line":1,"state":"found","version":1,"value":"eA=="}]}`)
	getenv := func(name string) string {
		return cmp.Or(map[string]string{"EDITOR": "sed -i 1aB=new"}[name], node(name))
	}
	said := new(strings.Builder)
	root := newRoot(&app{stdout: said, stderr: said, getenv: getenv})
	root.SetArgs([]string{"env", "edit", "-n", "a", file})
	if err := root.ExecuteContext(t.Context()); err == nil || !strings.Contains(said.String(), "another file") {
		t.Errorf("%v: %s", err, said)
	}
}

// nodeThatSays starts a node that gives one answer to every request, and returns an environment that names it. Each of look sees every request.
func nodeThatSays(t *testing.T, answer string, look ...func(*http.Request)) func(string) string {
	return nodeThatDoes(t, func(w http.ResponseWriter, r *http.Request) {
		for _, f := range look {
			f(r)
		}
		w.Header().Set("DSV-Code", "ok")
		io.WriteString(w, answer)
	})
}

func nodeThatDoes(t *testing.T, answer http.HandlerFunc) func(string) string {
	node := httptest.NewTLSServer(answer)
	t.Cleanup(node.Close)
	env := map[string]string{"DSV_ADDR": node.URL, "DSV_CA_PEM": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw}))}
	return func(name string) string { return env[name] }
}

// A node in foreign hands drops a revocation, whatever it answers. Nor can it hide who has missed one.
func TestARevocationNeedsTwoNodes(t *testing.T) {
	token, file := auth.NewToken(), filepath.Join(t.TempDir(), "admin.token")
	if err := os.WriteFile(file, token.AdminText().Reveal(), 0o600); err != nil {
		t.Fatal(err)
	}
	want := auth.Revocation("0123456789abcdef")
	token.Sign("true", want)
	var got atomic.Bool
	env := nodeThatSays(t, `{"cluster":"true","missing":["n5"]}`, func(r *http.Request) {
		var s dsv.Setting
		if json.NewDecoder(r.Body).Decode(&s) == nil && bytes.Equal(s.Signature, want.GetSignature()) {
			got.Store(true)
		}
	})
	refuses := func(status int, code dsv.Code) string {
		return nodeThatDoes(t, func(w http.ResponseWriter, r *http.Request) {
			if w.Header().Set("DSV-Code", "ok"); r.Method == http.MethodPost {
				w.Header().Set("DSV-Code", string(code))
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(status)
			}
			fmt.Fprintf(w, `{"status":%d,"code":%q}`, status, code)
		})("DSV_ADDR")
	}
	honest, off, yes := env("DSV_ADDR"), "127.0.0.1:1", nodeThatSays(t, `{"cluster":"false"}`)("DSV_ADDR")
	unknown, denied := refuses(404, dsv.CodeNotFound), refuses(403, dsv.CodeDenied)
	for name, c := range map[string]struct {
		addrs []string
		self  bool
		code  int
	}{
		"a false yes":           {addrs: []string{yes, off, honest}},
		"a false 404":           {addrs: []string{unknown, honest, honest}},
		"a false 403":           {addrs: []string{denied, honest, honest}},
		"one address":           {addrs: []string{honest}},
		"a yes alone":           {addrs: []string{yes, off}, code: exitDegraded},
		"a 404 alone":           {addrs: []string{unknown, off}, code: exitDegraded},
		"a yes for no right":    {addrs: []string{yes, denied}, code: exitDegraded},
		"no such token":         {addrs: []string{unknown, unknown}, code: exitNotFound},
		"no right":              {addrs: []string{off, denied, off}, code: exitDenied},
		"it has revoked itself": {addrs: []string{yes, denied}, self: true},
	} {
		id := want.GetId()
		if c.self {
			id = token.ID
		}
		got.Store(false)
		said, code := command(t, env, "token revoke "+id+" --admin-token-file "+file+" --addr "+strings.Join(c.addrs, ","))
		if code != c.code || slices.Contains(c.addrs, honest) && !(got.Load() && strings.Contains(said, "[n5]")) {
			t.Errorf("%s: exit code %d, an honest node has it: %v\n%s", name, code, got.Load(), said)
		}
	}
}
