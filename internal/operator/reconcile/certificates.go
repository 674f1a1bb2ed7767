package reconcile

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// certificateIn returns the certificate in a folder of the directory, or nil.
func certificateIn(folder string) *x509.Certificate {
	text, _ := textfile.Read(setup.Identity(folder).Cert)
	return machine.Leaf(bundle.Folder{bundle.CertFile: text})
}

// isOwn reports whether the installed certificate names this very process, and is from one of some CAs.
func (p *process) isOwn(trusted machine.Authorities) bool {
	id, err := identity.PeerID(&tls.ConnectionState{PeerCertificates: []*x509.Certificate{p.cert}})
	return err == nil && string(id.Role) == string(p.role) && id.Name == filepath.Base(p.folder) && trusted.IssuerOf(p.cert) != nil
}

// adoptNewerCertificates takes over the certificates that another copy has pushed. It issues those that no machine
// could give it, and without which this copy would not work.
func (c *comparison) adoptNewerCertificates(ctx context.Context) error {
	trusted, earlier := c.authorities(), c.earlierAuthorities()
	newer := c.processesWhere(func(p *process) bool {
		own := certificateIn(p.folder)
		return p.isOwn(trusted) && (trusted.IssuerOf(own) == nil || p.cert.NotBefore.After(own.NotBefore))
	})
	if len(newer) > 0 {
		if err := c.fetchCertificates(ctx, newer); err != nil {
			return err
		}
		c.Printf("%s has taken over the newer certificates on %s", c.dir.Dir, strings.Join(hostsOf(newer), ", "))
	}
	isOutdated := func(folder string) bool {
		own := certificateIn(folder)
		isDropped := trusted.IssuerOf(own) == nil && earlier.IssuerOf(own) != nil
		missedRenewal := len(newer) > 0 && folder == c.dir.Layout().Operator() && trusted.IssuerOf(own) != nil
		return isDropped || missedRenewal
	}
	folders := []string{c.dir.Layout().Operator()}
	for _, m := range c.dir.Machines() {
		folders = slices.AppendSeq(folders, maps.Values(m.Folders()))
	}
	if !slices.ContainsFunc(folders, isOutdated) || !c.dir.HasAuthorityKey() {
		return nil
	}
	return c.edit(func(d *setup.Directory) error { return d.Reissue(isOutdated) })
}

// fetchCertificates puts the installed certificates of some processes into the directory, with their keys.
func (c *comparison) fetchCertificates(ctx context.Context, processes []*process) error {
	processes = oldestFirst(processes)
	keys := make([][]byte, len(processes))
	errs := make([]error, len(processes))
	lists.Parallel(processes, func(i int, p *process) {
		var folders []bundle.Folder
		folders, errs[i] = c.Push.Machines.Read(ctx, p.host, machine.Files{Folder: machine.Services[p.role].Folder, Names: []string{bundle.KeyFile}})
		if errs[i] == nil {
			keys[i] = folders[0][bundle.KeyFile]
		}
	})
	defer crypt.Wipe(keys)
	return c.edit(func(d *setup.Directory) error {
		for i, p := range processes {
			err := errs[i]
			if err == nil {
				err = adoptCertificate(d, p, keys[i])
			}
			if err != nil {
				return fmt.Errorf("the certificate of the %s on %s was not fetched, so nothing was sent: %w", p.role, p.host, err)
			}
		}
		return nil
	})
}

// oldestFirst sorts processes by their certificates. The brokers share one folder, which thus ends with the newest.
func oldestFirst(processes []*process) []*process {
	return slices.SortedStableFunc(slices.Values(processes), func(a, b *process) int { return a.cert.NotBefore.Compare(b.cert.NotBefore) })
}

// adoptCertificate gives the directory the certificate of a process, for which isOwn holds. The topology gains the names
// in a node's certificate, so that the next one has them too.
func adoptCertificate(d *setup.Directory, p *process, key []byte) error {
	if _, err := tls.X509KeyPair(p.files[bundle.CertFile], key); err != nil {
		return err
	}
	for i := range d.Topology.Nodes {
		n := &d.Topology.Nodes[i]
		if d.Layout().Node(n.ID) != p.folder {
			continue
		}
		if lacking := namesBeyond(p.cert, slices.Concat([]string{n.Host}, n.Names, d.Topology.Names)); len(lacking) > 0 {
			n.Names = append(n.Names, lacking...)
			if err := d.WriteTopology(); err != nil {
				return err
			}
		}
	}
	return d.AdoptCertificate(p.folder, p.files[bundle.CertFile], key)
}

// namesBeyond returns the names of a certificate that are not among known.
func namesBeyond(cert *x509.Certificate, known []string) []string {
	known = lists.Map(known, func(name string) string {
		if address, err := netip.ParseAddr(name); err == nil {
			return address.String()
		}
		return strings.ToLower(name)
	})
	return slices.DeleteFunc(machine.NamesOf(cert), func(name string) bool { return slices.Contains(known, name) })
}
