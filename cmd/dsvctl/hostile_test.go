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
	"testing"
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
