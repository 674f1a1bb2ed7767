package identity

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"time"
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
	cluster string
	cert    *x509.Certificate
	key     *ecdsa.PrivateKey
	others  []*x509.Certificate // authorities that are trusted too, while one takes over from another
}

// NewCA makes a self-signed authority (ECDSA P-256) that is valid from a few
// minutes ago until validity from now.
func NewCA(cluster string, validity time.Duration) (*CA, error) {
	if !validCluster(cluster) {
		return nil, fmt.Errorf("identity: cluster %q is not 1 to 63 characters of [a-z0-9-]", cluster)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	t := &x509.Certificate{
		Subject:               pkix.Name{Organization: []string{"DSV"}, CommonName: "DSV CA " + cluster},
		URIs:                  []*url.URL{{Scheme: "spiffe", Host: cluster}},
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(validity),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	der, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &CA{cluster: cluster, cert: cert, key: key}, nil
}

// Cluster is the name of the cluster that this CA issues for.
func (ca *CA) Cluster() string { return ca.cluster }

// PEM is the CA's certificate, and those of the other authorities that are trusted: the
// content of Files.CA.
func (ca *CA) PEM() []byte {
	text := certPEM(ca.cert.Raw)
	for _, c := range ca.others {
		text = append(text, certPEM(c.Raw)...)
	}
	return text
}

// Alone reports whether no other authority is trusted.
func (ca *CA) Alone() bool { return len(ca.others) == 0 }

// Successor makes a new authority of the same cluster, beside which ca is still trusted.
func (ca *CA) Successor(validity time.Duration) (*CA, error) {
	next, err := NewCA(ca.cluster, validity)
	if err == nil {
		next.others = []*x509.Certificate{ca.cert}
	}
	return next, err
}

// WithoutOthers is the same authority, and no other is trusted.
func (ca *CA) WithoutOthers() *CA { return &CA{cluster: ca.cluster, cert: ca.cert, key: ca.key} }

// Issue makes a key and a certificate for (role, name), for TLS clients and
// servers, valid for the hosts (DNS names and IP addresses) until validity
// from now or until the CA ends, whichever is first. The key is PKCS #8.
func (ca *CA) Issue(role Role, name string, hosts []string, validity time.Duration) (cert, key []byte, err error) {
	id, err := NewID(ca.cluster, ca.cluster, role, name)
	if err != nil {
		return nil, nil, err
	}
	priv, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	now := time.Now()
	end := now.Add(validity)
	if end.After(ca.cert.NotAfter) {
		end = ca.cert.NotAfter
	}
	t := &x509.Certificate{
		Subject:               pkix.Name{Organization: []string{"DSV"}, OrganizationalUnit: []string{string(role)}, CommonName: name},
		URIs:                  []*url.URL{id.url()},
		NotBefore:             now.Add(-backdate),
		NotAfter:              end,
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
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
	der, err := x509.CreateCertificate(rand.Reader, t, ca.cert, priv.Public(), ca.key)
	if err != nil {
		return nil, nil, fmt.Errorf("identity: issue %s: %w", id, err)
	}
	key, err = keyPEM(priv)
	return certPEM(der), key, err
}

// Save writes the CA into an existing directory and replaces one that is there. If it is cut
// short, LoadCA finds one of the two.
func (ca *CA) Save(dir string) error {
	key, err := keyPEM(ca.key)
	if err != nil {
		return err
	}
	defer clear(key)
	return writePair(filepath.Join(dir, CACertFile), ca.PEM(), filepath.Join(dir, CAKeyFile), key)
}

// LoadCA reads what Save wrote and checks that the parts fit.
func LoadCA(dir string) (*CA, error) {
	certs, err := readCerts("CA certificate", filepath.Join(dir, CACertFile))
	if err != nil {
		return nil, err
	}
	keyPath := filepath.Join(dir, CAKeyFile)
	keys, err := readKeys(keyPath)
	if err != nil {
		return nil, err
	}
	ca := new(CA)
	for _, c := range certs {
		if key, ok := keyOf(c, keys).(*ecdsa.PrivateKey); ok && ca.cert == nil {
			ca.cert, ca.key = c, key
		} else {
			ca.others = append(ca.others, c)
		}
	}
	switch {
	case ca.cert == nil:
		return nil, fmt.Errorf("identity: %s is not the key of %s", keyPath, filepath.Join(dir, CACertFile))
	case !ca.cert.IsCA:
		return nil, errors.New("identity: " + filepath.Join(dir, CACertFile) + " is not the certificate of a CA")
	case len(ca.cert.URIs) != 1 || ca.cert.URIs[0].Scheme != "spiffe" || !validCluster(ca.cert.URIs[0].Host):
		return nil, errors.New("identity: " + filepath.Join(dir, CACertFile) + " names no cluster")
	}
	ca.cluster = ca.cert.URIs[0].Host
	return ca, nil
}

func keyPEM(key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

func certPEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
