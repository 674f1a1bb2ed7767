// Package configtest has helpers for tests that need the configuration of a node.
package configtest

import (
	_ "embed"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
)

//go:embed good.yaml
var good string

// Good returns the text of a valid dsv.yaml.
func Good() string {
	return good
}

// Listed returns each fault of err as "path: detail". It fails the test unless err is a KindInvalid error.
func Listed(t *testing.T, err error) []string {
	t.Helper()
	var e *dsv.Error
	if err == nil || !errors.As(err, &e) || e.Kind != dsv.KindInvalid {
		t.Fatalf("got %v, want a KindInvalid error", err)
	}
	var out []string
	for _, f := range e.Faults {
		out = append(out, strings.TrimPrefix(f.Name+": ", ": ")+f.Detail)
		if !strings.Contains(err.Error(), f.Detail) {
			t.Errorf("the error's text lacks %q", f.Detail)
		}
	}
	return out
}

// Issue writes a certificate for a role into dir, and returns its files.
func Issue(t *testing.T, ca *identity.CA, dir string, role identity.Role, name string) identity.Files {
	t.Helper()
	cert, key, err := ca.Issue(role, name, []string{"127.0.0.1"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	f := identity.Files{CA: filepath.Join(dir, "ca.crt"), Cert: filepath.Join(dir, "tls.crt"), Key: filepath.Join(dir, "tls.key")}
	if err := identity.WriteFiles(f, ca.PEM(), cert, key); err != nil {
		t.Fatal(err)
	}
	return f
}
