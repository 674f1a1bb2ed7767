package reconcile

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

const changeOfAuthority = "docs/operate/certificates.md#change-the-authority"

// checkLockOut refuses a push that skips a step in a change of the CA. The directory then goes back to the step that
// the cluster has reached, so that the change can go on from there. A process whose certificate has expired, or is
// refused by the cluster, has nothing to lose.
func (c *comparison) checkLockOut(ctx context.Context) error {
	serving := c.processesWhere(func(p *process) bool { return machine.IsCurrent(p.cert) && p.isOwn(c.agreed) })
	trusted := c.authorities()
	needed := slices.DeleteFunc(slices.Clone(c.agreed), func(ca *x509.Certificate) bool {
		return trusted.Has(ca) || !slices.ContainsFunc(serving, func(p *process) bool { return ca.Equal(c.agreed.IssuerOf(p.cert)) })
	})
	if len(needed) > 0 {
		trusted = slices.Concat(trusted, needed)
		if err := c.edit(func(d *setup.Directory) error { return d.SetAuthorities(trusted.PEM()) }); err != nil {
			return err
		}
	}

	if reason := c.objectionToSwitch(serving, trusted); reason != "" {
		early := slices.DeleteFunc(serving, func(p *process) bool { return p.cert.Equal(certificateIn(p.folder)) })
		if len(early) > 0 {
			if err := c.fetchCertificates(ctx, early); err != nil {
				return err
			}
		}
		return failure.Conflict(c.dir.Dir, "keeps the cluster's present certificates, and nothing was sent, because "+reason+": see "+changeOfAuthority)
	}
	if len(needed) > 0 {
		return failure.Conflict(c.dir.Dir, "has its older CA back, and nothing was sent, because machines still serve with certificates from it. "+
			"Run dsvctl certs renew --push, and then remove it again: see "+changeOfAuthority)
	}
	switch {
	case !slices.ContainsFunc(serving, func(p *process) bool { return p.role == bundle.Node && c.nextIssuer(p, trusted) != nil }):
		return nil
	case c.Push.ConfirmSwitch == nil:
		return failure.Conflict(c.dir.Dir, "has certificates from a new CA, which lock out every client that lacks it, so nothing was sent. "+
			"Run dsvctl certs push first: see "+changeOfAuthority)
	}
	return c.Push.ConfirmSwitch()
}

// nextIssuer returns the CA from which the push gives a process its certificate, or nil if that stays the same.
func (c *comparison) nextIssuer(p *process, trusted machine.Authorities) *x509.Certificate {
	next := trusted.IssuerOf(certificateIn(p.folder))
	if c.Push.Renews && len(trusted) > 0 {
		next = trusted[0]
	}
	if !p.isTarget || next.Equal(c.agreed.IssuerOf(p.cert)) {
		return nil
	}
	return next
}

// objectionToSwitch says who would refuse a process that gets a certificate from another CA, or returns "".
func (c *comparison) objectionToSwitch(serving []*process, trusted machine.Authorities) string {
	clients := machine.ParseAuthorities(c.Push.ClientCA, c.dir.Topology.Cluster.Name)
	for _, p := range serving {
		next := c.nextIssuer(p, trusted)
		if next == nil {
			continue
		}
		unaware := slices.DeleteFunc(slices.Clone(serving), func(other *process) bool { return other.host == p.host || other.authorities.Has(next) })
		switch {
		case len(unaware) > 0:
			return fmt.Sprintf("the new CA has not reached %s. Run dsvctl certs push, give all clients ca.crt, and then renew",
				strings.Join(hostsOf(unaware), ", "))
		case p.role == bundle.Node && clients.IssuerOf(p.cert) != nil && !clients.Has(next):
			return fmt.Sprintf("the clients would be locked out, if they have the CA file that this workstation uses. Give them all %s, and then renew",
				c.dir.Layout().CACert())
		}
	}
	return ""
}
