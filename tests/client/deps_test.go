// Package client_test has the tests of the public packages dsv and client that need other modules.
// They cannot lie beside those packages, because go mod tidy downloads what the tests of an import need.
package client_test

import (
	"os/exec"
	"strings"
	"testing"
)

// A program that imports only the client downloads no module other than DSV.
func TestClientNeedsNoOtherModule(t *testing.T) {
	const module = "github.com/dsvault/dsv"
	imported := goList(t, "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", "-deps", module+"/client")
	if len(imported) < 2 {
		t.Fatalf("go list found only %q", imported)
	}
	format := `{{with .Module}}{{if ne .Path "` + module + `"}}{{$.ImportPath}}{{end}}{{end}}`
	if foreign := goList(t, append([]string{"-f", format, "-deps", "-test"}, imported...)...); len(foreign) > 0 {
		t.Errorf("%q or their tests import %q: move such tests to tests/client", imported, foreign)
	}
}

func goList(t *testing.T, args ...string) []string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list"}, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, &stderr)
	}
	return strings.Fields(string(out))
}
