package client_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/dsvault/dsv/client"
)

// A running client picks up a new CA, and drops an old one with all its connections.
func TestCAsChange(t *testing.T) {
	n := serve(t, good)
	file := filepath.Join(t.TempDir(), "ca.crt")
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	other := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour)}
	foreign, err := x509.CreateCertificate(nil, other, other, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	trust := func(cert []byte) {
		if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	trust(foreign)
	c := newClient(t, func(cfg *client.Config) { cfg.RootCAs, cfg.CAFile, cfg.Once = nil, file, true }, n)
	for i, cert := range [][]byte{foreign, n.Certificate().Raw, foreign} {
		trust(cert)
		time.Sleep(1100 * time.Millisecond)
		if err := calls["token"](c); (err == nil) != (i == 1) {
			t.Errorf("step %d: %v", i, err)
		}
	}
}
