package identity

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"time"

	"github.com/dsvault/dsv/internal/base/crypt"
)

// Names of the files of a saved CA inside its directory.
const (
	CACertFile = "ca.crt"
	CAKeyFile  = "ca.key"
)

// backdate is how far before now a certificate begins to be valid, for peers
// whose clock is behind.
const backdate = 5 * time.Minute

// CA is the certificate authority of one cluster, whose name is its trust
// domain as well. It is safe for concurrent use.
type CA struct {
	cert   *x509.Certificate
	key    *ecdsa.PrivateKey
	others []byte // PEM of the other CAs that are trusted during a rotation of the CA
}

// NewCA makes a self-signed CA (ECDSA P-256) that is valid for as long before now as after.
func NewCA(cluster string, validity time.Duration) (*CA, error) {
	if !validCluster(cluster) {
		return nil, fmt.Errorf("identity: cluster %q is not 1 to 63 characters of [a-z0-9-]", cluster)
	}
	t := &x509.Certificate{
		Subject:        pkix.Name{Organization: []string{"DSV"}, CommonName: "DSV CA " + cluster},
		URIs:           []*url.URL{{Scheme: "spiffe", Host: cluster}},
		NotBefore:      time.Now().Add(-validity), // otherwise, if this clock is ahead, nothing could be renewed until that date
		NotAfter:       time.Now().Add(validity),
		KeyUsage:       x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		IsCA:           true,
		MaxPathLenZero: true,
	}
	key := newKey()
	brokers, err := newBrokerCA(*t, cluster, key)
	if err != nil {
		return nil, err
	}
	t.ExtraExtensions = []pkix.Extension{brokers}
	cert, err := certify(t, key, nil)
	if err != nil {
		return nil, err
	}
	return &CA{cert: cert, key: key}, nil
}

func newKey() *ecdsa.PrivateKey { return crypt.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

// certify makes the certificate of a key from the template t. If by is nil, the certificate is self-signed.
func certify(t *x509.Certificate, key *ecdsa.PrivateKey, by *CA) (*x509.Certificate, error) {
	by = cmp.Or(by, &CA{cert: t, key: key})
	t.NotBefore, t.BasicConstraintsValid = cmp.Or(t.NotBefore, time.Now().Add(-backdate)), true
	der, err := x509.CreateCertificate(rand.Reader, t, by.cert, key.Public(), by.key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// Cluster is the name of the cluster that this CA issues for.
func (ca *CA) Cluster() string { return ca.cert.URIs[0].Host }

// PEM returns the CA's certificate and those of the other trusted CAs, which is the clients' ca.crt.
func (ca *CA) PEM() []byte { return append(certPEM(ca.cert.Raw), ca.others...) }

// IsOnlyTrusted reports whether no other CA is trusted.
func (ca *CA) IsOnlyTrusted() bool { return len(ca.others) == 0 }

// Successor makes a new CA for the same cluster, which still trusts ca.
func (ca *CA) Successor(validity time.Duration) (*CA, error) {
	next, err := NewCA(ca.Cluster(), validity)
	if err == nil {
		next.others = certPEM(ca.cert.Raw)
	}
	return next, err
}

// WithoutOthers returns the same CA, trusting no other.
func (ca *CA) WithoutOthers() *CA { return &CA{cert: ca.cert, key: ca.key} }

// Issue makes a key and a certificate for (role, name), for TLS clients and servers, valid for the hosts (DNS names and
// IP addresses) until validity from now or until the CA expires, whichever is first. The key is PKCS #8.
func (ca *CA) Issue(role Role, name string, hosts []string, validity time.Duration) (cert, key []byte, err error) {
	id, err := ParseID(ID{ca.Cluster(), ca.Cluster(), role, name}.String())
	if err != nil {
		return nil, nil, err
	}
	t := &x509.Certificate{
		Subject:     pkix.Name{Organization: []string{"DSV"}, OrganizationalUnit: []string{string(role)}, CommonName: name},
		URIs:        []*url.URL{id.url()},
		NotAfter:    slices.MinFunc([]time.Time{time.Now().Add(validity), ca.cert.NotAfter}, time.Time.Compare),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}
	if role == RoleKeeper { // else curl would take its name for that of a host
		t.Subject.CommonName = "keeper " + name
	}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else if h != "" {
			t.DNSNames = append(t.DNSNames, h)
		}
	}
	issuer := ca
	if role == RoleBroker {
		issuer = &CA{cert: cmp.Or(brokerCAIn(ca.cert), ca.cert), key: ca.key}
	}
	priv := newKey()
	leaf, err := certify(t, priv, issuer)
	if err != nil {
		return nil, nil, fmt.Errorf("identity: issue %s: %w", id, err)
	}
	return certPEM(leaf.Raw), keyPEM(priv), nil
}

// Save writes the CA into an existing directory and replaces one that is there. If it is interrupted, LoadCA finds
// either the old CA or the new one.
func (ca *CA) Save(dir string) error {
	key := keyPEM(ca.key)
	defer clear(key)
	return writePair(filepath.Join(dir, CACertFile), ca.PEM(), filepath.Join(dir, CAKeyFile), key)
}

// LoadCA reads what Save wrote and checks that the parts fit.
func LoadCA(dir string) (*CA, error) {
	certPath, keyPath := filepath.Join(dir, CACertFile), filepath.Join(dir, CAKeyFile)
	certs, err1 := readCerts(readFile, "CA certificate", certPath)
	keys, err2 := readKeys(readFile, keyPath)
	if err := cmp.Or(err1, err2); err != nil {
		return nil, err
	}
	ca := new(CA)
	for _, c := range certs {
		if key, ok := keyOf(c, keys).(*ecdsa.PrivateKey); ok && ca.cert == nil {
			ca.cert, ca.key = c, key
		} else {
			ca.others = append(ca.others, certPEM(c.Raw)...)
		}
	}
	switch {
	case ca.cert == nil:
		return nil, fmt.Errorf("identity: %s is not the key of %s", keyPath, certPath)
	case !ca.cert.IsCA || len(ca.cert.URIs) != 1 || ca.cert.URIs[0].Scheme != "spiffe" || !validCluster(ca.cert.URIs[0].Host):
		return nil, fmt.Errorf("identity: %s is not the certificate of a CA that names a cluster", certPath)
	}
	return ca, nil
}

func keyPEM(key *ecdsa.PrivateKey) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: crypt.Must(x509.MarshalPKCS8PrivateKey(key))})
}

func certPEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
