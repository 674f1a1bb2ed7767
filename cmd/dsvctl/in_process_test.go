package main

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// runInProcess runs dsvctl in this process, and returns all that it has printed, and its exit code.
func runInProcess(t *testing.T, getenv func(string) string, line string) (string, int) {
	printed := new(strings.Builder)
	a := &cmdutil.App{Stdout: printed, Stderr: printed, Getenv: getenv}
	root := newRoot(a)
	root.SetArgs(strings.Fields(line))
	code := a.Report(t.Context(), root.ExecuteContext(t.Context()))
	return printed.String(), code
}

// An editor saves the file while its secrets are being stored. The new line may be the only copy of a value.
func TestSavedWhileSecretsAreStored(t *testing.T) {
	const saved = "X=enc(\"one\")\nNEW=only-copy\n"
	for _, linked := range []bool{false, true} { // a file with two names is written in place
		n := apitest.Serve(t, nil)
		env := map[string]string{"DSV_ADDR": n.URL, "DSV_CA": n.CAFile, "DSV_TOKEN": n.Token(auth.AllVerbs, "")}
		file := filepath.Join(t.TempDir(), "file")
		if os.WriteFile(file, []byte("X=enc(\"one\")\n"), 0o600) != nil || linked && os.Link(file, file+"2") != nil {
			t.Fatal("no file")
		}
		n.Intercept(func(c *api.Call, handle func(*api.Call) error) error {
			if c.Route.Write {
				time.Sleep(20 * time.Millisecond) // a tick of the file system's clock
				if err := os.WriteFile(file, []byte(saved), 0o600); err != nil {
					return err
				}
			}
			return handle(c)
		})
		printed, code := runInProcess(t, func(name string) string { return env[name] }, "env encrypt --in-place -n a "+file)
		if got, _ := os.ReadFile(file); string(got) != saved || code == 0 || !strings.Contains(printed, "X=secret(X)") {
			t.Errorf("exit %d, the file has %q: %s", code, got, printed)
		}
	}
}

// A hostile node puts commands for the terminal into an error.
func TestAnErrorInJSONCommandsNoTerminal(t *testing.T) {
	getenv := nodeThatDoes(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("DSV-Code", "invalid")
		w.WriteHeader(http.StatusBadRequest)
		_, _ = io.WriteString(w, `{"detail":"mark\u009d52;c;aWQK\u009c\u009b2J"}`)
	})
	if printed, _ := runInProcess(t, getenv, "secret get a:B -o json"); strings.ContainsAny(printed, "\u009b\u009d") || !strings.Contains(printed, "mark") {
		t.Errorf("%+q", printed)
	}
}
