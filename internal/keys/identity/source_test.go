package identity

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
)

// put replaces the three files at once, as Kubernetes does.
func put(t *testing.T, to, from Files) {
	t.Helper()
	dir := filepath.Dir(to.CA)
	next := filepath.Join(dir, "next")
	if err := os.Symlink(filepath.Dir(from.CA), next); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(next, filepath.Join(dir, "data")); err != nil {
		t.Fatal(err)
	}
}

// secret is a folder of links, as Kubernetes makes one.
func secret(t *testing.T, from Files) Files {
	t.Helper()
	dir := t.TempDir()
	f := Files{filepath.Join(dir, "ca.crt"), filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")}
	put(t, f, from)
	for _, name := range []string{f.CA, f.Cert, f.Key} {
		if err := os.Symlink(filepath.Join("data", filepath.Base(name)), name); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

// TestReloadRefuses: new files with a fault never replace what is in use.
func TestReloadRefuses(t *testing.T) {
	ca, other := mustCA(t, domain), mustCA(t, domain)
	first := issueFiles(t, ca, ca, RoleNode, "n1", time.Hour)
	whole := issueFiles(t, ca, ca, RoleNode, "n1", 2*time.Hour)
	half := issueFiles(t, ca, ca, RoleNode, "n1", 2*time.Hour)
	if err := os.Truncate(half.Cert, 100); err != nil {
		t.Fatal(err)
	}
	short := issueFiles(t, ca, ca, RoleNode, "n1", 2*time.Hour) // good, but for the second CA
	if err := os.WriteFile(short.CA, append(ca.PEM(), other.PEM()[:100]...), 0o644); err != nil {
		t.Fatal(err)
	}
	oldKey := issueFiles(t, ca, ca, RoleNode, "n1", 2*time.Hour)
	key, err := os.ReadFile(first.Key)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(oldKey.Key, key, 0o600); err != nil {
		t.Fatal(err)
	}
	f := secret(t, first)
	own, err := Load(f)
	if err != nil {
		t.Fatal(err)
	}
	n2 := mustIdentity(t, ca, RoleNode, "n2")
	serves := func() string {
		_, cs, serr, cerr := shake(own.ServerTLS(allowRole(RoleNode)), n2.ClientTLS(own.ID()))
		if serr != nil || cerr != nil {
			t.Fatal(serr, cerr)
		}
		return cs.PeerCertificates[0].SerialNumber.String()
	}
	before := serves()
	for _, c := range []struct {
		name string
		f    Files
		want string
	}{
		{"no files", Files{CA: filepath.Join(t.TempDir(), "ca.crt")}, "does not exist"},
		{"half a certificate", half, "no PEM certificate"},
		{"half of two authorities", short, "is cut off after 1 certificates"},
		{"the key from before", oldKey, "is not the key of certificate"},
		{"another node", issueFiles(t, ca, ca, RoleNode, "n3", time.Hour), "this process is spiffe://vault/dsv/vault/node/n1"},
		{"an authority without the certificate", issueFiles(t, ca, other, RoleNode, "n1", time.Hour), "not trusted"},
		{"ended", issueFiles(t, ca, ca, RoleNode, "n1", -time.Minute), "before the one in use"},
	} {
		put(t, f, c.f)
		changed, err := own.Reload()
		if changed || err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: changed %v, %v; want %q", c.name, changed, err, c.want)
		}
		if serves() != before {
			t.Fatalf("%s: the certificate in use was replaced", c.name)
		}
	}
	put(t, f, whole)
	if changed, err := own.Reload(); !changed || err != nil || serves() == before {
		t.Errorf("good files: changed %v, %v", changed, err)
	}
	if changed, err := own.Reload(); changed || err != nil {
		t.Errorf("the same files: changed %v, %v", changed, err)
	}
}

// TestOnlyRootKeysAfterExpiry: when all certificates have expired, nodes and keepers still exchange root-key shares for
// ExpiryGrace, and do nothing else.
func TestOnlyRootKeysAfterExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := mustCA(t, domain) // it expires after a day, too
		n1, k1 := issueFiles(t, ca, ca, RoleNode, "n1", time.Hour), issueFiles(t, ca, ca, RoleKeeper, "k1", time.Hour)
		meet := func() (shares, rest error) {
			node, err := Load(n1) // as after a restart
			if err != nil {
				return err, err
			}
			keeper, err := Load(k1)
			if err != nil {
				return err, err
			}
			_, _, s1, c1 := shake(keeper.ForRootKeys().ServerTLS(allowRole(RoleNode)), node.ForRootKeys().ClientTLS(keeper.ID()))
			_, _, s2, c2 := shake(keeper.ServerTLS(allowRole(RoleNode)), node.ForRootKeys().ClientTLS(keeper.ID()))
			_, _, _, c3 := shake(keeper.ForRootKeys().ServerTLS(allowRole(RoleNode)), node.ClientTLS(keeper.ID()))
			if s1 == nil {
				s1 = c1
			}
			if (s2 == nil && c2 == nil) != (c3 == nil) {
				t.Error("one side alone lets ended certificates count")
			}
			return s1, s2
		}
		for _, c := range []struct {
			after        time.Duration
			shares, rest bool
		}{{0, true, true}, {time.Hour + time.Second, true, false}, {ExpiryGrace - time.Hour, true, false}, {2 * time.Hour, false, false}} {
			time.Sleep(c.after)
			if shares, rest := meet(); (shares == nil) != c.shares || (rest == nil) != c.rest {
				t.Errorf("after %v more: shares %v, the rest %v", c.after, shares, rest)
			}
		}
	})
}

// logText is what a logger that still runs has written.
type logText struct {
	mu sync.Mutex
	bytes.Buffer
}

func (l *logText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Buffer.Write(b)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Buffer.String()
}

// TestWatch: changed files are in use within seconds, a fault is logged once, and so is a near expiry.
func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := mustCA(t, domain)
		f := secret(t, issueFiles(t, ca, ca, RoleNode, "n1", time.Hour))
		own, err := Load(f)
		if err != nil {
			t.Fatal(err)
		}
		var log logText
		go own.Watch(t.Context(), slog.New(slog.NewTextHandler(&log, nil)))
		said := func(words string) int {
			synctest.Wait()
			return strings.Count(log.String(), words)
		}
		time.Sleep(30 * time.Minute)
		if n := said("ends at"); n > 0 {
			t.Errorf("warned too early:\n%s", &log)
		}
		time.Sleep(15 * time.Minute)
		if n := said("node n1 ends at"); n != 1 || own.Expiries()[0].Warning() == "" {
			t.Errorf("warned %d times of the near end:\n%s", n, &log)
		}
		put(t, f, issueFiles(t, ca, ca, RoleNode, "n2", time.Hour))
		time.Sleep(time.Minute)
		if n := said("are refused"); n != 1 {
			t.Errorf("told %d times of the wrong files:\n%s", n, &log)
		}
		put(t, f, issueFiles(t, ca, ca, RoleNode, "n1", 2*time.Hour))
		time.Sleep(PollInterval)
		if n := said("are in use"); n != 1 || own.Expiries()[0].Warning() != "" {
			t.Errorf("new files are not in use:\n%s", &log)
		}
		time.Sleep(2*time.Hour + time.Minute)
		if said("ended at") != 1 {
			t.Errorf("the end is not told:\n%s", &log)
		}
	})
}

// Certificates are public. Who shows an old one without its key raises no warning.
func TestExpiriesAreThoseOfProvedPeers(t *testing.T) {
	ca := mustCA(t, domain)
	own, n2 := mustIdentity(t, ca, RoleNode, "n1"), mustIdentity(t, ca, RoleNode, "n2")
	outsider := mustIdentity(t, ca, RoleNode, "n2")
	outsider.source.current.Load().cert.PrivateKey = own.source.current.Load().cert.PrivateKey
	server := own.ServerTLS(allowRole(RoleNode))
	_, _, called, _ := shake(server, outsider.ClientTLS(own.ID()))
	_, _, _, calls := shake(outsider.ServerTLS(allowRole(RoleNode)), own.ClientTLS(n2.ID()))
	if called == nil || calls == nil || len(own.Expiries()) != 1 {
		t.Errorf("a stranger: %v, %v, ends %v", called, calls, own.Expiries())
	}
	cs, _, err, _ := shake(server, n2.ClientTLS(own.ID()))
	if err != nil || server.VerifyConnection(cs) != nil || len(own.Expiries()) != 2 {
		t.Errorf("n2 itself: %v, ends %v", err, own.Expiries())
	}
}

// A CA was made on a machine whose clock was two days ahead. What it signs with the right clock must count.
func TestCAOfAClockThatWasAhead(t *testing.T) {
	var ca *CA
	ahead := time.Now().Add(48 * time.Hour)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(ahead))
		var err error
		if ca, err = NewCA(domain, 365*24*time.Hour); err != nil {
			t.Fatal(err)
		}
	})
	mustIdentity(t, ca, RoleNode, "n1")
}

// A broker that was not restarted must be named, also after its certificate has expired, and although others share its ID.
func TestExpiriesNameEachBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := mustCA(t, domain)
		own := mustIdentity(t, ca, RoleNode, "n1")
		presenting := func(ca *CA, life time.Duration) tls.ConnectionState {
			cert, _, err := ca.Issue(RoleBroker, "broker", []string{"vault1", "vault2", "vault3"}, life)
			if err != nil {
				t.Fatal(err)
			}
			block, _ := pem.Decode(cert)
			return tls.ConnectionState{PeerCertificates: []*x509.Certificate{crypt.Must(x509.ParseCertificate(block.Bytes))}}
		}
		old, foreign := presenting(ca, time.Minute), presenting(mustCA(t, domain), time.Minute)
		time.Sleep(2 * time.Minute)
		if own.BrokerTLS("vault1").VerifyConnection(old) == nil || own.BrokerTLS("vault3").VerifyConnection(foreign) == nil {
			t.Error("an expired certificate is accepted")
		}
		if err := own.BrokerTLS("vault2").VerifyConnection(presenting(ca, time.Hour)); err != nil {
			t.Error(err)
		}
		got := lists.Map(own.Expiries()[1:], func(e Expiry) string { return e.Owner() + " " + e.State() })
		if want := []string{"broker vault1 ended", "broker vault2 good"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
