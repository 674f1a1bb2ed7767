package identity

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
)

const (
	// ExpiryGrace is how long an expired certificate is still accepted for one purpose: the exchange of root-key shares
	// between nodes and keepers (see ForRootKeys).
	ExpiryGrace = 90 * 24 * time.Hour

	// warnBefore is how long before a certificate expires the warnings begin. For a short-lived certificate they begin
	// in the last third of its life, if that is later.
	warnBefore = 30 * 24 * time.Hour

	// PollInterval is how often files that may have changed are read again.
	PollInterval = 5 * time.Second

	peerRetention = 10 * time.Minute // how long a peer is remembered after its certificate was last checked

	// renewalOverlap is how long a peer's newer certificate hides an older one, which a draining connection still has.
	renewalOverlap = 15 * time.Second
)

// source supplies an identity's current material. The identities that ForRootKeys derives share it.
type source struct {
	read func() (ID, *material, error) // nil: there is nothing to read again

	current atomic.Pointer[material]
	refused atomic.Bool // see RejectsFiles

	mu    sync.Mutex // guards peers, and is held while current is replaced
	peers map[peerKey]peerCert
}

// peerKey identifies a peer. All brokers have one ID, so they differ by host. Other peers have none.
type peerKey struct {
	id   ID
	host string
}

// peerCert is a peer's certificate, with the time at which it was last verified.
type peerCert struct {
	cert *x509.Certificate
	at   time.Time
}

// notePeer remembers a peer's certificate when its connection is verified again. It ignores calls during the handshake,
// when the peer has not proved its key yet and anybody can present an old certificate.
func (s *source) notePeer(id ID, cs tls.ConnectionState) {
	if !cs.HandshakeComplete {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key, cert := peerKey{id: id}, cs.PeerCertificates[0]
	known, ok := s.peers[key]
	superseded := ok && cert.NotBefore.Before(known.cert.NotBefore) && time.Since(known.at) < renewalOverlap
	if !superseded {
		s.peers[key] = peerCert{cert, time.Now()}
	}
}

// noteService remembers the certificate that the service at host presents, if it has an ID. It does so during the
// handshake too, because that is the only time when an expired certificate can be seen.
func (s *source) noteService(host string, cert *x509.Certificate) {
	id, err := certID(cert)
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.peers[peerKey{id, host}] = peerCert{cert, time.Now()}
}

// ownExpiry returns when this process's certificate expires. An identity from LoadExternal may have none.
func (m *material) ownExpiry() Expiry {
	if m.cert.Leaf == nil {
		return Expiry{Subject: "others"}
	}
	return expiryOf(m.cert.Leaf)
}

// ReloadAll reloads each identity that is not nil, and returns all errors.
func ReloadAll(ids ...*Identity) error {
	var errs []error
	for _, id := range ids {
		if id != nil {
			_, err := id.Reload()
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// Reload reads the files again. If they have changed and are good, every new connection uses them, and it returns true.
// After an error, which names the file and the fault, what was in use stays in use: a file that cannot be read, a key
// that does not fit yet, a certificate of another ID, or an expired one that expires before the current one.
func (i *Identity) Reload() (changed bool, err error) {
	if i.source.read == nil {
		return false, nil
	}
	return i.install(i.source.read())
}

// TrustedCAs returns a summary that identifies the CAs in use, like "2 authorities, 1a2b3c4d".
func (i *Identity) TrustedCAs() string { return i.source.current.Load().trustedCAs }

// RejectsFiles reports whether the files had a fault when they were last read, or the Workload API does not answer.
func (i *Identity) RejectsFiles() bool { return i.source.refused.Load() }

// install starts to use the material that was just read, or notes that it is refused. readErr is the error from reading it.
func (i *Identity) install(id ID, m *material, readErr error) (changed bool, err error) {
	s := i.source
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { s.refused.Store(err != nil) }()
	if readErr != nil {
		return false, readErr
	}
	old := s.current.Load()
	expiry := m.ownExpiry().At
	switch {
	case m.sum == old.sum:
		return false, nil
	case m.cert.Leaf != nil && time.Now().Before(m.cert.Leaf.NotBefore): // its source offers it again later
		return false, fmt.Errorf("identity: the new certificate is not valid before %s", m.cert.Leaf.NotBefore.Format(time.RFC3339))
	case id != i.id:
		return false, fmt.Errorf("identity: the new certificate is of %s: this process is %s", id, i.id)
	case time.Now().After(expiry) && expiry.Before(old.ownExpiry().At):
		return false, fmt.Errorf("identity: the new certificate ended at %s, before the one in use", expiry.Format(time.RFC3339))
	}
	s.current.Store(m)
	return true, nil
}

// Watch polls the files every 5 s and reloads them when they change, until ctx is done. It warns daily about
// certificates that expire soon, and hourly about expired ones.
func (i *Identity) Watch(ctx context.Context, log *slog.Logger) {
	var last, logged string // the last fault, and the last one that was logged
	warned := map[string]time.Time{}
	for wait := time.Duration(0); sleep.For(ctx, wait); wait = PollInterval {
		changed, err := i.Reload()
		if changed {
			own := i.source.current.Load().ownExpiry()
			log.Info("the certificate files have changed and are in use", "of", own.Subject, "ends", own.At)
		}
		fault := fmt.Sprint(err)
		if fault == last && fault != logged { // seen twice: nobody is writing the files right now
			if logged = fault; err != nil {
				log.Error("the certificate files have changed and are refused; those from before stay in use", "err", err)
			}
		}
		last = fault
		i.warn(log, warned)
	}
}

func (i *Identity) warn(log *slog.Logger, warned map[string]time.Time) {
	for _, e := range i.Expiries() {
		text, interval := e.Warning(), 24*time.Hour
		if time.Now().After(e.At) {
			interval = time.Hour
		}
		if text != "" && time.Since(warned[text]) >= interval {
			warned[text] = time.Now()
			log.Warn(text)
		}
	}
}

// Expiry says when a certificate expires.
type Expiry struct {
	Subject  string // "node n1", or "the authority"
	At       time.Time
	Life     time.Duration // for how long a CA of DSV has issued the certificate
	Role     Role          // "" if the certificate has no ID
	Host     string        // where a service, such as a broker, has presented the certificate; otherwise ""
	warnFrom time.Time     // when the warnings begin
}

func expiryOf(c *x509.Certificate) Expiry {
	span := c.NotAfter.Sub(c.NotBefore)
	e := Expiry{Subject: c.Subject.CommonName, At: c.NotAfter, Life: span - backdate, warnFrom: c.NotAfter.Add(-min(warnBefore, span/3))}
	if id, err := certID(c); err == nil {
		e.Subject = string(id.Role) + " " + id.Name
		e.Role = id.Role
	} else if c.IsCA {
		e.Subject = "the authority"
	}
	return e
}

// ReadExpiries returns the expiries of the certificates in a file, in their order there.
func ReadExpiries(path string) ([]Expiry, error) {
	certs, err := readCerts(readFile, "certificate", path)
	return lists.Map(certs, expiryOf), err
}

// State is "good", "soon" or "ended".
func (e Expiry) State() string {
	switch now := time.Now(); {
	case now.After(e.At):
		return "ended"
	case now.After(e.warnFrom):
		return "soon"
	}
	return "good"
}

// Owner names who has the certificate. It is the Subject, but names a service by its host.
func (e Expiry) Owner() string {
	if e.Host != "" {
		return string(e.Role) + " " + e.Host
	}
	return e.Subject
}

// Warning returns a message if the certificate expires soon or has expired, and "" otherwise.
func (e Expiry) Warning() string {
	at := e.At.UTC().Format(time.RFC3339)
	cure := "renew it"
	if e.Role == RoleBroker {
		cure = "restart the broker with a renewed one"
	}
	switch e.State() {
	case "ended":
		return fmt.Sprintf("the certificate of %s ended at %s: %s", e.Owner(), at, cure)
	case "soon":
		return fmt.Sprintf("the certificate of %s ends at %s: %s", e.Owner(), at, cure)
	}
	return ""
}

// Expiries returns the expiry of this process's certificate, followed by those of the peers that were verified in the
// last minutes.
func (i *Identity) Expiries() []Expiry {
	s := i.source
	var peers []Expiry
	s.mu.Lock()
	maps.DeleteFunc(s.peers, func(_ peerKey, x peerCert) bool { return time.Since(x.at) > peerRetention })
	for key, x := range s.peers {
		expiry := expiryOf(x.cert)
		expiry.Host = key.host
		peers = append(peers, expiry)
	}
	s.mu.Unlock()
	slices.SortFunc(peers, func(a, b Expiry) int { return cmp.Compare(a.Owner(), b.Owner()) })
	if own := s.current.Load().ownExpiry(); !own.At.IsZero() {
		peers = append([]Expiry{own}, peers...)
	}
	return peers
}

// Expired reports whether this process's certificate has expired, or is not valid yet by this machine's clock.
func (i *Identity) Expired() bool {
	leaf := i.source.current.Load().cert.Leaf
	return leaf != nil && (time.Now().After(leaf.NotAfter) || time.Now().Before(leaf.NotBefore))
}
