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
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
)

// A compromised node does not choose which files an export writes.
func TestExportStaysInItsFolder(t *testing.T) {
	getenv := nodeThatAnswers(t, `{"names":[{"key":"x/../../victim"}],"value":"eA=="}`)
	dir, printed := t.TempDir(), new(strings.Builder)
	root := newRoot(&cmdutil.App{Stdout: printed, Stderr: printed, Getenv: getenv})
	root.SetArgs([]string{"secret", "export", "-n", "a", filepath.Join(dir, "out") + "/"})
	err := root.ExecuteContext(t.Context())
	if left, _ := os.ReadDir(dir); err == nil || !strings.Contains(err.Error(), "that is not valid") || len(left) > 0 {
		t.Errorf("%v, and wrote %v\n%s", err, left, printed)
	}
}

// A shell evaluates a word that it has completed, and scripts loop over lists. A node must not get a command in there.
func TestANodeChoosesNoWordsForTheShell(t *testing.T) {
	for name, honest := range map[string]bool{"a/b": true, "a/$(id)": false} {
		getenv := nodeThatAnswers(t, `{"namespaces":["`+name+`"],"names":[{"namespace":"a","key":"`+name[2:]+`"}]}`)
		for _, line := range []string{"__complete secret list -n a", "__complete token create --prefix a", "__complete secret get a/", "__complete secret get a:", "ns list", "secret list -r -n a"} {
			printed := new(strings.Builder)
			root := newRoot(&cmdutil.App{Stdout: printed, Stderr: io.Discard, Getenv: getenv})
			root.SetOut(printed)
			root.SetErr(io.Discard)
			root.SetArgs(strings.Fields(line))
			_ = root.ExecuteContext(t.Context())
			if got := printed.String(); strings.Contains(got, "$(") || honest && !strings.Contains(got, "a/b") && !strings.Contains(got, "a:b") {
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
	node := nodeThatAnswers(t, `{"references":[{"line":1,"state":"found","version":1,"value":"eA=="}]}`)
	getenv := func(name string) string {
		return cmp.Or(map[string]string{"EDITOR": "sed -i 1aB=new"}[name], node(name))
	}
	printed := new(strings.Builder)
	root := newRoot(&cmdutil.App{Stdout: printed, Stderr: printed, Getenv: getenv})
	root.SetArgs([]string{"env", "edit", "-n", "a", file})
	if err := root.ExecuteContext(t.Context()); err == nil || !strings.Contains(printed.String(), "another file") {
		t.Errorf("%v: %s", err, printed)
	}
}

// nodeThatAnswers starts a node that gives one answer to every request, and returns an environment that names it. Each of inspect sees every request.
func nodeThatAnswers(t *testing.T, answer string, inspect ...func(*http.Request)) func(string) string {
	return nodeThatDoes(t, func(w http.ResponseWriter, r *http.Request) {
		for _, f := range inspect {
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

// A compromised node drops a revocation, whatever it answers. Nor can it hide who has missed one.
func TestARevocationNeedsTwoNodes(t *testing.T) {
	token, file := auth.NewToken(), filepath.Join(t.TempDir(), "admin.token")
	if err := os.WriteFile(file, token.AdminText().Reveal(), 0o600); err != nil {
		t.Fatal(err)
	}
	want := auth.Revocation("0123456789abcdef")
	token.Sign("true", want)
	for _, c := range []struct {
		nodes string // in the order in which they are asked
		self  bool
		code  int
	}{
		{nodes: "yes honest"},
		{nodes: "404 honest honest"},
		{nodes: "403 honest honest"},
		{nodes: "late late"},
		{nodes: "yes", code: exit.Degraded},
		{nodes: "404", code: exit.Degraded},
		{nodes: "yes 403", code: exit.Degraded},
		{nodes: "yes 403", self: true, code: exit.Degraded},
		{nodes: "404 404", code: exit.NotFound},
		{nodes: "403", code: exit.Denied},
	} {
		var got atomic.Bool
		var env func(string) string
		var addrs []string
		kinds := strings.Fields(c.nodes)
		for range kinds {
			var asked atomic.Bool
			env = nodeThatDoes(t, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("DSV-Code", "ok")
				switch kind := kinds[slices.Index(addrs, "https://"+r.Host)]; {
				case kind == "late" && !asked.Swap(true):
					refuse(w, 503, dsv.CodeLogUnavailable)
				case kind == "honest":
					var s dsv.Setting
					got.Store(json.NewDecoder(r.Body).Decode(&s) == nil && bytes.Equal(s.Signature, want.GetSignature()))
					io.WriteString(w, `{"cluster":"true","missing":["n5"]}`)
				case kind == "404":
					refuse(w, 404, dsv.CodeNotFound)
				case kind == "403":
					refuse(w, 403, dsv.CodeDenied)
				default:
					io.WriteString(w, `{"cluster":"false"}`)
				}
			})
			addrs = append(addrs, env("DSV_ADDR"))
		}
		slices.Sort(addrs)
		id := want.GetId()
		if c.self {
			id = token.ID
		}
		// One more node is off, and the first is named twice.
		printed, code := runInProcess(t, env, "token revoke "+id+" --admin-token-file "+file+" --addr 127.0.0.1:1,"+addrs[0]+","+strings.Join(addrs, ","))
		if code != c.code || slices.Contains(kinds, "honest") && !(got.Load() && strings.Contains(printed, "[n5]")) {
			t.Errorf("%+v: exit code %d, an honest node has it: %v\n%s", c, code, got.Load(), printed)
		}
	}
}

func refuse(w http.ResponseWriter, status int, code dsv.Code) {
	w.Header().Set("DSV-Code", string(code))
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"status":%d,"code":%q}`, status, code)
}
