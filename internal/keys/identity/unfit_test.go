package identity

import (
	"crypto/x509"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// ownCA writes the files of n1 as an operator with a private CA might.
func ownCA(t *testing.T) (f Files, write func(begins time.Duration, uses ...x509.ExtKeyUsage)) {
	dir := t.TempDir()
	f = Files{filepath.Join(dir, "ca"), filepath.Join(dir, "crt"), filepath.Join(dir, "key")}
	ca, err := NewCA("prod", 100*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	write = func(begins time.Duration, uses ...x509.ExtKeyUsage) {
		from := time.Now().Add(begins)
		k := newKey()
		c, err := certify(&x509.Certificate{URIs: []*url.URL{ID{"prod", "prod", RoleNode, "n1"}.url()}, NotBefore: from, NotAfter: from.Add(time.Hour), ExtKeyUsage: uses}, k, ca)
		if err == nil {
			err = WriteFiles(f, ca.PEM(), certPEM(c.Raw), keyPEM(k))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	write(-time.Minute)
	return f, write
}

// A reload must not give up a good certificate for one that others refuse.
func TestAnUnfitCertificateIsNotTaken(t *testing.T) {
	for name, c := range map[string]struct {
		load   func(Files) (*Identity, error)
		begins time.Duration
		uses   []x509.ExtKeyUsage
	}{
		"a node's, only for servers": {Load, -time.Minute, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}},
		"the API's, not begun":       {LoadPublic, 48 * time.Hour, nil},
		"for Kafka, not begun":       {LoadExternal, 48 * time.Hour, nil},
	} {
		f, write := ownCA(t)
		own, err := c.load(f)
		if err != nil {
			t.Fatal(err)
		}
		write(c.begins, c.uses...)
		if changed, err := own.Reload(); changed || err == nil {
			t.Errorf("%s: it is taken", name)
		}
		write(-time.Minute)
		if changed, err := own.Reload(); !changed {
			t.Errorf("%s: a good one after it: %v", name, err)
		}
	}
}

// Who renews because a key lay open must not get an open key again.
func TestANewKeyDoesNotInheritTheMode(t *testing.T) {
	f, write := ownCA(t)
	if err := os.Chmod(f.Key, 0o644); err != nil {
		t.Fatal(err)
	}
	write(-time.Minute)
	if info, err := os.Stat(f.Key); err != nil || info.Mode() != 0o600 {
		t.Error(info.Mode(), err)
	}
}
