package identity

import (
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
)

// Files are the paths of an identity.
type Files struct {
	// Certificate of the CA, PEM.
	CA string `yaml:"ca,omitempty"`
	// Certificate, PEM. If authorities follow it, each must have signed the one before it.
	Cert string `yaml:"cert,omitempty"`
	// Private key, PEM, mode 0600.
	Key string `yaml:"key,omitempty"`
}

// Identity is who this process is and which CAs it trusts. The ID never changes. The certificate, key and CAs do while
// Watch runs, and the TLS configurations made here always use the newest. It is safe for concurrent use.
type Identity struct {
	id     ID
	source *source
	grace  time.Duration // how long a peer's certificate is accepted after it expires
}

// material is the certificate, key and trusted CAs of an identity at one time.
type material struct {
	roots      *x509.CertPool
	trustedCAs string // see Identity.TrustedCAs
	cert       tls.Certificate
	sum        [sha256.Size]byte // of all certificates, to see whether they changed
}

// Load reads and checks an identity. Every fault of the three files is reported at once, each with its file: missing,
// unreadable, not PEM, a key open to group or others, a key of another certificate, a certificate without SPIFFE ID,
// not yet valid, or of another CA. An expired certificate is a fault as well, but not for a node or a keeper within
// ExpiryGrace.
func Load(f Files) (*Identity, error) { return load(f.read) }

// LoadPublic loads an identity that is good only for HTTPServerTLS: any certificate and its key, from any CA, even
// without a SPIFFE ID. It is for the clients to verify it.
func LoadPublic(f Files) (*Identity, error) {
	return load(Files{Cert: f.Cert, Key: f.Key}.readExternal)
}

// LoadExternal loads the identity for an external service, such as a Kafka that others run: the CAs that sign the
// servers' certificates, and optionally a client certificate and key. These need no SPIFFE ID. BrokerTLS needs nothing
// else.
func LoadExternal(f Files) (*Identity, error) { return load(f.readExternal) }

func load(read func() (ID, *material, error)) (*Identity, error) {
	id, m, err := read()
	if err != nil {
		return nil, err
	}
	return newIdentity(id, read, m), nil
}

// FromPEM is Load of the content of the three files. Such an identity does not
// change.
func FromPEM(ca, cert, key []byte) (*Identity, error) {
	given := map[string][]byte{"CA certificate": ca, "certificate": cert, "private key": key}
	read := func(what, _ string, _ bool) ([]byte, error) { return slices.Clone(given[what]), nil }
	id, m, err := Files{CA: "given", Cert: "given", Key: "given"}.readWith(read)
	if err != nil {
		return nil, err
	}
	return newIdentity(id, nil, m), nil
}

func newIdentity(id ID, read func() (ID, *material, error), m *material) *Identity {
	s := &source{read: read, peers: map[peerKey]peerCert{}}
	s.current.Store(m)
	return &Identity{id: id, source: s}
}

func (f Files) read() (ID, *material, error) { return f.readWith(readFile) }

func (f Files) readWith(read reader) (ID, *material, error) {
	cas, err1 := readCerts(read, "CA certificate", f.CA)
	certs, err2 := readCerts(read, "certificate", f.Cert)
	keys, err3 := readKeys(read, f.Key)
	if err := errors.Join(err1, err2, err3); err != nil {
		return ID{}, nil, err
	}
	return build(f, cas, certs, keys)
}

// readExternal reads CAs, a certificate with its key, or both, without checking who issued them.
func (f Files) readExternal() (id ID, m *material, err error) {
	var cas []*x509.Certificate
	if f.CA != "" {
		cas, err = readCerts(readFile, "CA certificate", f.CA)
	}
	if f.Cert == "" || err != nil {
		return id, newMaterial(cas, nil, nil), err
	}
	certs, err1 := readCerts(readFile, "certificate", f.Cert)
	keys, err2 := readKeys(readFile, f.Key)
	if err := errors.Join(err1, err2); err != nil {
		return id, nil, err
	}
	m = newMaterial(cas, certs, keys)
	id, _ = certID(certs[0])
	return id, m, f.checkKey(m)
}

func newMaterial(cas, certs []*x509.Certificate, keys []crypto.Signer) *material {
	m := &material{roots: x509.NewCertPool()}
	if len(certs) > 0 {
		m.cert.PrivateKey, m.cert.Leaf = keyOf(certs[0], keys), certs[0]
	}
	h := sha256.New()
	brokerCAs := slices.DeleteFunc(lists.Map(cas, brokerCAIn), func(c *x509.Certificate) bool { return c == nil })
	cas = slices.DeleteFunc(slices.Clone(cas), func(c *x509.Certificate) bool { return slices.ContainsFunc(brokerCAs, c.Equal) })
	for _, c := range brokerCAs {
		m.roots.AddCert(c)
	}
	for _, c := range cas {
		m.roots.AddCert(c)
		h.Write(c.Raw)
	}
	m.trustedCAs = fmt.Sprintf("%d authorities, %x", len(cas), h.Sum(nil)[:4])
	if len(cas) == 1 {
		m.trustedCAs = fmt.Sprintf("1 authority, %x", h.Sum(nil)[:4])
	}
	for _, c := range certs {
		m.cert.Certificate = append(m.cert.Certificate, c.Raw)
		h.Write(c.Raw)
	}
	h.Sum(m.sum[:0])
	return m
}

func (f Files) checkKey(m *material) error {
	if m.cert.PrivateKey == nil {
		return fmt.Errorf("identity: private key %s is not the key of certificate %s", f.Key, f.Cert)
	}
	return nil
}

// build makes an identity of its parts and checks it; f names them in errors.
func build(f Files, cas, certs []*x509.Certificate, keys []crypto.Signer) (ID, *material, error) {
	m := newMaterial(cas, certs, keys)
	faults, leaf := []error{f.checkKey(m)}, certs[0]
	id, err := certID(leaf)
	if err != nil {
		faults = append(faults, fmt.Errorf("%w (certificate %s)", err, f.Cert))
	}
	var grace time.Duration
	if slices.Contains([]Role{RoleNode, RoleKeeper}, id.Role) {
		grace = ExpiryGrace
	}
	now := time.Now()
	switch {
	case now.After(leaf.NotAfter.Add(grace)):
		faults = append(faults, fmt.Errorf("identity: certificate %s ended at %s: renew it", f.Cert, leaf.NotAfter.Format(time.RFC3339)))
	case now.Before(leaf.NotBefore):
		faults = append(faults, fmt.Errorf("identity: certificate %s is not valid before %s: set the clock of this machine. If that is right, set that of the machine that made it, and renew it", f.Cert, leaf.NotBefore.Format(time.RFC3339)))
	default:
		uses := map[Role]x509.ExtKeyUsage{RoleNode: x509.ExtKeyUsageClientAuth} // as its peers check it; for other roles, any use
		if err := VerifyChain(m.roots, certs, uses[id.Role], grace); err != nil {
			faults = append(faults, fmt.Errorf("%w (certificate %s, CA %s)", err, f.Cert, f.CA))
		}
	}
	return id, m, errors.Join(faults...)
}

// ID returns the SPIFFE ID of this process.
func (i *Identity) ID() ID { return i.id }

// Limits of a peer's chain, in certificates and in bytes. An attacker sends what takes longest to
// check: without these limits, 30 KB cost a second of processor time.
const (
	maxChain      = 4
	maxChainBytes = 16 << 10
)

// VerifyChain checks a chain as of now. A leaf that expired within grace is checked as of its last valid moment, when
// its CA was valid too.
//
// Anybody can connect as a client, so a client's chain is checked from the root down. Each certificate must be trusted,
// and come before the one that signed it. That way no untrusted key is ever used, and no untrusted certificate stays in
// memory.
func VerifyChain(roots *x509.CertPool, certs []*x509.Certificate, usage x509.ExtKeyUsage, grace time.Duration) error {
	if len(certs) == 0 {
		return ErrNoCertificate
	}
	size := 0
	for _, c := range certs {
		size += len(c.Raw)
	}
	if len(certs) > maxChain || size > maxChainBytes {
		return fmt.Errorf("%w: %d certificates of %d bytes; at most %d of %d are read", ErrUntrusted, len(certs), size, maxChain, maxChainBytes)
	}
	o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), CurrentTime: time.Now(), KeyUsages: []x509.ExtKeyUsage{usage}}
	if expiry := certs[0].NotAfter; o.CurrentTime.After(expiry) && !o.CurrentTime.After(expiry.Add(grace)) {
		o.CurrentTime = expiry
	}
	var err error
	for i := len(certs) - 1; i >= 0 && err == nil; i-- {
		if i == 0 || usage == x509.ExtKeyUsageClientAuth {
			_, err = certs[i].Verify(o)
		}
		o.Intermediates.AddCert(certs[i])
	}
	if bad, ok := errors.AsType[x509.CertificateInvalidError](err); ok && bad.Reason == x509.Expired {
		// The x509 error includes the current time, so logs could not suppress its repeats.
		err = fmt.Errorf("it has expired, is not yet valid, or the clock here is wrong: %s to %s", bad.Cert.NotBefore.Format(time.RFC3339), bad.Cert.NotAfter.Format(time.RFC3339))
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUntrusted, err)
	}
	return nil
}
