package peer

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// forged counts how often it has found a proof false.
type forged struct {
	trusting
	checks *int
}

func (f forged) Admit(dsv.NodeID, []byte, []*wire.StoreProof) error {
	*f.checks++
	return dsv.Invalid("hello", "has a false signature")
}

// An attacker with a node's folder names the active store. Waiting cannot make the signatures valid.
func TestAFalseProofIsCheckedOnce(t *testing.T) {
	f := forged{checks: new(int)}
	p := NewPool(PoolConfig{Stores: func() (Stores, error) { return f, nil }})
	defer p.Close()
	if err := p.awaitAdmission(t.Context(), &remote{id: "n1"}, &link{}, nil); err == nil || *f.checks != 1 {
		t.Errorf("after %d checks: %v", *f.checks, err)
	}
}

// TLS parses a certificate before anybody can refuse it, and each empty URI takes seventy times its bytes then.
func TestAnUnauthenticatedCertificateIsNotReadToItsEnd(t *testing.T) {
	for size, want := range map[int]string{6 << 10: "not trusted", 200 << 10: "closed"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, newCA(t), pair...)
			var said lines
			c.tune = func(cfg *PoolConfig) { cfg.Logger = slog.New(slog.NewTextHandler(&said, nil)) }
			c.start("n2")
			defer c.close()
			public, key, _ := ed25519.GenerateKey(nil)
			cert := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), DNSNames: []string{strings.Repeat("x", size)}}
			der, err := x509.CreateCertificate(rand.Reader, cert, cert, public, key)
			if err != nil {
				t.Fatal(err)
			}
			nc, err := c.net.DialFrom("evil")(t.Context(), "tcp", "n2:1")
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			_ = tls.Client(nc, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}).Handshake()
			time.Sleep(time.Second)
			if !strings.Contains(said.String(), want) {
				t.Errorf("a certificate of %d bytes: %s", size, said.String())
			}
		})
	}
}
