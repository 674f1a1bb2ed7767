package setup

import (
	"time"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// agingCertificate is a certificate that is past half its life.
type agingCertificate struct {
	subject
	life time.Duration
}

// HasAgingCertificates reports whether RenewAging would renew any. The error says why it cannot.
func (d *Directory) HasAgingCertificates() (bool, error) {
	aging := d.agingCertificates()
	if len(aging) == 0 {
		return false, nil
	}
	_, err := d.loadSoleCA()
	return err == nil, err
}

// RenewAging renews the certificates that are past half their life, each for as long as it had.
func (d *Directory) RenewAging() error {
	ca, err := d.loadSoleCA()
	if err != nil {
		return err
	}
	for _, c := range d.agingCertificates() {
		d.certificateLife = c.life
		if err := d.issue(ca, c.subject); err != nil {
			return err
		}
	}
	if err := d.writeKeystore(); err != nil {
		return err
	}
	return d.RefreshBundles()
}

// agingCertificates leaves out those that expire with their CA, since no renewal would last longer.
func (d *Directory) agingCertificates() []agingCertificate {
	cas, err := identity.ReadExpiries(d.Layout().CACert())
	if err != nil {
		return nil
	}
	var aging []agingCertificate
	for _, s := range d.subjects() {
		chain, err := identity.ReadExpiries(Identity(s.dir).Cert)
		if err == nil && time.Until(chain[0].At) < chain[0].Life/2 && chain[0].At.Before(cas[0].At) {
			aging = append(aging, agingCertificate{subject: s, life: chain[0].Life})
		}
	}
	return aging
}

// loadSoleCA refuses during a change of the CA, because only the operator knows whether all clients trust the new one.
func (d *Directory) loadSoleCA() (*identity.CA, error) {
	ca, err := d.loadCA()
	if err == nil && !ca.IsOnlyTrusted() {
		return nil, failure.Conflict(d.Layout().CACert(), "has two CAs: finish that change, as docs/operate/certificates.md says")
	}
	return ca, err
}
