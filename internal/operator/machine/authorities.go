package machine

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"slices"

	"github.com/dsvault/dsv/internal/operator/bundle"
)

// Authorities is a list of a cluster's own CAs. The first is the newest, which signs new certificates.
type Authorities []*x509.Certificate

// ParseAuthorities returns the CAs in a PEM text that DSV has made for a cluster of this name.
func ParseAuthorities(text []byte, cluster string) Authorities {
	return slices.DeleteFunc(parseCertificates(text), func(ca *x509.Certificate) bool { return !ca.IsCA || !IsIssuedFor(ca, cluster) })
}

// IsIssuedFor reports whether a certificate claims to come from a CA that DSV has made for a cluster of this name.
func IsIssuedFor(cert *x509.Certificate, cluster string) bool {
	return cert.Issuer.CommonName == "DSV CA "+cluster
}

// Has reports whether ca is in the list.
func (as Authorities) Has(ca *x509.Certificate) bool { return slices.ContainsFunc(as, ca.Equal) }

// Equal reports whether both lists are the same.
func (as Authorities) Equal(others Authorities) bool {
	return slices.EqualFunc(as, others, (*x509.Certificate).Equal)
}

// IssuerOf returns the CA that has signed a certificate, or nil. It ignores the dates.
func (as Authorities) IssuerOf(cert *x509.Certificate) *x509.Certificate {
	for _, ca := range as {
		if cert != nil && cert.CheckSignatureFrom(ca) == nil {
			return ca
		}
	}
	return nil
}

// PEM returns the content of a ca.crt.
func (as Authorities) PEM() (text []byte) {
	for _, ca := range as {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw})...)
	}
	return text
}

// The errors of CheckSuccessor.
var (
	ErrUnknownAuthority = errors.New("has a certificate authority that this directory never had")
	ErrDroppedAuthority = errors.New("has dropped a certificate authority that this directory still trusts")
)

// CheckSuccessor fails unless next may take the place of the CAs that a process has. earlier lists the CAs that the
// directory of next has had before, so that a machine which has missed a whole change can catch up.
func (as Authorities) CheckSuccessor(next, earlier Authorities) error {
	if len(as) == 0 {
		return nil
	}
	newest := slices.IndexFunc(next, as[0].Equal)
	switch {
	case newest < 0 && !earlier.Has(as[0]):
		return ErrUnknownAuthority
	case newest >= 0 && slices.ContainsFunc(next[newest:], func(ca *x509.Certificate) bool { return !as.Has(ca) }):
		return ErrDroppedAuthority
	}
	return nil
}

// checkAuthorities refuses the files of another cluster, and those that would undo a change of the CA. No flag gets past it.
func checkAuthorities(b *bundle.Bundle, role bundle.Role, installed bundle.Folder) error {
	id := idOf(parseCertificates(b.Folders[role][bundle.CertFile]))
	present := ParseAuthorities(installed[bundle.CAFile], id.Cluster)
	offered := ParseAuthorities(b.Folders[role][bundle.CAFile], id.Cluster)
	if err := present.CheckSuccessor(offered, ParseAuthorities([]byte(b.EarlierAuthorities), id.Cluster)); err != nil {
		return refusal("%s %v, so the bundle is of another cluster or of an old copy. See docs/runbooks/directory-lost.md", describe(id), err)
	}
	return nil
}
