package identity

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// makeChain returns a leaf and its CAs, the root last. Each expires after the time given for it.
func makeChain(t *testing.T, valid ...time.Duration) (chain []*x509.Certificate) {
	t.Helper()
	var parent *x509.Certificate
	var signer *ecdsa.PrivateKey
	for i, d := range slices.Backward(valid) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		c := &x509.Certificate{Subject: pkix.Name{CommonName: fmt.Sprint(i)}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(d), IsCA: i > 0, BasicConstraintsValid: true}
		if parent == nil {
			parent, signer = c, key
		}
		der, err := x509.CreateCertificate(rand.Reader, c, parent, key.Public(), signer)
		if err == nil {
			parent, err = x509.ParseCertificate(der)
		}
		if err != nil {
			t.Fatal(err)
		}
		signer, chain = key, slices.Insert(chain, 0, parent)
	}
	return chain
}

// watchedCurve notes that a key was used.
type watchedCurve struct {
	elliptic.Curve
	used *bool
}

func (c watchedCurve) Params() *elliptic.CurveParams { *c.used = true; return c.Curve.Params() }

// An unauthenticated client chooses its keys, and so what it costs to check a signature with them.
func TestNoKeyOfAStrangerIsUsed(t *testing.T) {
	chain, used := makeChain(t, time.Hour, time.Hour, time.Hour, time.Hour), false
	for _, c := range chain {
		c.PublicKey.(*ecdsa.PublicKey).Curve = watchedCurve{elliptic.P256(), &used}
	}
	roots := x509.NewCertPool()
	roots.AddCert(mustCA(t, domain).cert)
	if err := VerifyChain(roots, chain, x509.ExtKeyUsageClientAuth, 0); !errors.Is(err, ErrUntrusted) || used {
		t.Errorf("a stranger's chain: %v; his keys were used: %v", err, used)
	}
	roots.AddCert(chain[3])
	if err := VerifyChain(roots, chain, x509.ExtKeyUsageClientAuth, 0); err != nil || !used {
		t.Errorf("a trusted chain: %v; its keys were used: %v", err, used)
	}
}

func TestAnExpiredIntermediateCAIsNamed(t *testing.T) {
	chain, roots := makeChain(t, time.Hour, -time.Minute, time.Hour), x509.NewCertPool()
	roots.AddCert(chain[2])
	if err := VerifyChain(roots, chain[:2], x509.ExtKeyUsageClientAuth, 0); err == nil || !strings.Contains(err.Error(), "has expired") {
		t.Error(err)
	}
}

// A server keeps the chain of each client in memory. A Kafka that others run may show any order, and more than is needed.
func TestOnlyAServerMayShowMoreThanItsChain(t *testing.T) {
	c, junk, roots := makeChain(t, time.Hour, time.Hour, time.Hour, time.Hour), makeChain(t, time.Hour)[0], x509.NewCertPool()
	roots.AddCert(c[3])
	for i, chain := range [][]*x509.Certificate{{c[0], c[2], c[1]}, {c[0], c[1], c[2], junk}} {
		if err := VerifyChain(roots, chain, x509.ExtKeyUsageServerAuth, 0); err != nil {
			t.Errorf("chain %d of a server: %v", i, err)
		}
		if err := VerifyChain(roots, chain, x509.ExtKeyUsageClientAuth, 0); !errors.Is(err, ErrUntrusted) {
			t.Errorf("chain %d of a client: %v", i, err)
		}
	}
}
