package main

import (
	"cmp"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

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

// A node in foreign hands says that a token is revoked, and drops the revocation.
func TestARevocationGoesToAllNodes(t *testing.T) {
	admin := filepath.Join(t.TempDir(), "admin.token")
	if err := os.WriteFile(admin, auth.NewToken().Text().Reveal(), 0o600); err != nil {
		t.Fatal(err)
	}
	var got atomic.Int32
	liar := nodeThatSays(t, `{}`)
	honest := nodeThatSays(t, `{}`, func(r *http.Request) {
		if r.Method == http.MethodPost {
			got.Add(1)
		}
	})
	revoke := "token revoke 0123456789abcdef --admin-token-file " + admin + " --addr " + liar("DSV_ADDR") + ",127.0.0.1:1"
	if said, code := command(t, liar, revoke+","+honest("DSV_ADDR")); code != 0 || got.Load() != 1 {
		t.Errorf("the honest node got %d revocations; exit code %d: %s", got.Load(), code, said)
	}
	if said, code := command(t, liar, revoke); code != exitDegraded || !strings.Contains(said, "no second node confirms") {
		t.Errorf("only the liar answers: %s", said)
	}
}
