package identity

import (
	"crypto/x509"
	"errors"
	"log/slog"
	"net/url"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spiffe/go-spiffe/v2/bundle/x509bundle"
	"github.com/spiffe/go-spiffe/v2/spiffeid"
	"github.com/spiffe/go-spiffe/v2/svid/x509svid"
	"github.com/spiffe/go-spiffe/v2/workloadapi"
)

// answerOf is an answer of the Workload API with a certificate of node n1 that begins after a delay.
func answerOf(t *testing.T, ca *CA, delay time.Duration, trusted ...*CA) *workloadapi.X509Context {
	t.Helper()
	id := ID{domain, domain, RoleNode, "n1"}
	key := newKey()
	cert, err := certify(&x509.Certificate{
		URIs:        []*url.URL{id.url()},
		NotBefore:   time.Now().Add(delay),
		NotAfter:    time.Now().Add(delay + time.Hour),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}, key, ca)
	if err != nil {
		t.Fatal(err)
	}
	svid := &x509svid.SVID{ID: spiffeid.RequireFromString(id.String()), Certificates: []*x509.Certificate{cert}, PrivateKey: key}
	bundle := x509bundle.New(svid.ID.TrustDomain())
	for _, ca := range append(trusted, ca) {
		bundle.AddX509Authority(ca.cert)
	}
	return &workloadapi.X509Context{SVIDs: []*x509svid.SVID{svid}, Bundles: x509bundle.NewSet(bundle)}
}

// following runs a test with a follower on simulated time.
func following(t *testing.T, test func(t *testing.T, w *workloadWatcher, ca *CA)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorkloadWatcher(RoleNode, "", slog.New(slog.DiscardHandler))
		go w.watchClock(t.Context())
		test(t, w, mustCA(t, domain))
	})
}

// usesAfter lets time pass, and checks which answer's certificate is in use then.
func usesAfter(t *testing.T, d time.Duration, own *Identity, want *workloadapi.X509Context) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	if got := own.source.current.Load().cert.Leaf; !got.Equal(want.SVIDs[0].Certificates[0]) {
		t.Errorf("at %v the certificate from %v is in use", time.Now(), got.NotBefore)
	}
}

func TestEarlyCertificateIsUsedFromItsStart(t *testing.T) {
	following(t, func(t *testing.T, w *workloadWatcher, ca *CA) {
		began := time.Now()
		first := answerOf(t, ca, 11*time.Second)
		w.OnX509ContextUpdate(first)
		own := <-w.first
		if waited := time.Since(began); waited != 11*time.Second {
			t.Errorf("the first certificate was taken after %v", waited)
		}

		second := answerOf(t, ca, 11*time.Second)
		w.OnX509ContextUpdate(second)
		usesAfter(t, 10*time.Second, own, first)
		usesAfter(t, time.Second, own, second)
		if own.RejectsFiles() {
			t.Error("the identity still reports a refusal")
		}
	})
}

func TestEarlyCertificatesQueue(t *testing.T) {
	following(t, func(t *testing.T, w *workloadWatcher, ca *CA) {
		w.OnX509ContextUpdate(answerOf(t, ca, 0))
		own := <-w.first
		second, third := answerOf(t, ca, time.Minute), answerOf(t, ca, 2*time.Minute)
		w.OnX509ContextUpdate(second)
		w.OnX509ContextUpdate(third)
		w.OnX509ContextWatchError(errors.New("the agent has stopped"))
		usesAfter(t, time.Minute, own, second)
		usesAfter(t, time.Minute, own, third)
		if !own.RejectsFiles() {
			t.Error("the identity no longer reports that the agent is away")
		}

		// The server's clock is corrected: a later answer wins over an early one.
		corrected := answerOf(t, ca, 0)
		w.OnX509ContextUpdate(answerOf(t, ca, time.Minute))
		w.OnX509ContextUpdate(corrected)
		usesAfter(t, 2*time.Minute, own, corrected)

		// A registration is removed: its early certificate is dropped.
		w.OnX509ContextUpdate(answerOf(t, ca, time.Minute))
		w.OnX509ContextUpdate(&workloadapi.X509Context{})
		usesAfter(t, 2*time.Minute, own, corrected)
	})
}

func TestEarlyCA(t *testing.T) {
	following(t, func(t *testing.T, w *workloadWatcher, ca *CA) {
		first := answerOf(t, ca, 0)
		w.OnX509ContextUpdate(first)
		own := <-w.first
		key := newKey()
		cert, err := certify(&x509.Certificate{
			NotBefore: time.Now().Add(time.Minute), NotAfter: time.Now().Add(time.Hour),
			KeyUsage: x509.KeyUsageCertSign, IsCA: true,
		}, key, nil)
		if err != nil {
			t.Fatal(err)
		}
		second := answerOf(t, &CA{cert: cert, key: key}, 0, ca)
		w.OnX509ContextUpdate(second)
		if !strings.HasPrefix(own.TrustedCAs(), "2 authorities") {
			t.Errorf("the new authority waits for the certificate: %s", own.TrustedCAs())
		}
		usesAfter(t, 59*time.Second, own, first)
		usesAfter(t, time.Second, own, second)
	})
}

func TestHiddenSocketNamesPrivateTmp(t *testing.T) {
	visible, err := os.CreateTemp("/tmp", "agent")
	if err != nil {
		t.Fatal(err)
	}
	defer os.Remove(visible.Name())
	defer visible.Close()
	for address, want := range map[string]bool{
		"unix://" + visible.Name() + ".absent/api.sock": true,
		"unix:/var" + visible.Name():                    true,
		"unix://" + visible.Name():                      false,
		"unix:///run/absent/api.sock":                   false,
		"tcp://127.0.0.1:8081":                          false,
	} {
		var log strings.Builder
		w := newWorkloadWatcher(RoleNode, address, slog.New(slog.NewTextHandler(&log, nil)))
		w.OnX509ContextWatchError(errors.New("no connection"))
		if strings.Contains(log.String(), "PrivateTmp") != want || !strings.Contains(log.String(), "does not answer") {
			t.Errorf("%s: %s", address, &log)
		}
	}
}
