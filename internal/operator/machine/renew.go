package machine

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/dsvault/dsv/internal/base/address"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

// reloadTime is how long a running process gets to load new certificates.
const reloadTime = 4 * identity.PollInterval

// renew replaces the certificates of the installed processes, and waits until those that run show the new ones. If one
// does not, all get their old files back.
func (m *Machine) renew(ctx context.Context, b *bundle.Bundle) error {
	changes, err := m.planRenewal(ctx, b)
	if err != nil {
		return err
	}
	err = m.writeRenewal(changes)
	for _, c := range changes {
		if err == nil {
			err = m.awaitReload(ctx, c, b.Manifest)
		}
	}
	if err == nil && slices.ContainsFunc(changes, (*change).isInvisible) {
		sleep.For(ctx, identity.PollInterval+time.Second) // The next step of a change of the CA may follow at once.
		return ctx.Err()
	}
	hasExpired := func(c *change) bool { return !IsCurrent(Leaf(c.installed)) }
	if err == nil || slices.ContainsFunc(changes, hasExpired) { // With expired files, no process would serve again.
		return err
	}
	if undoErr := m.writeRenewal(lists.Map(changes, (*change).reversed)); undoErr != nil {
		return errors.Join(err, undoErr)
	}
	return fmt.Errorf("the old files are back, because %w", err)
}

func (m *Machine) writeRenewal(changes []*change) error {
	for _, c := range changes {
		owner, err := m.renewalOwner(c)
		if err != nil {
			return err
		}
		if err := c.write(owner); err != nil {
			return err
		}
	}
	return nil
}

// isInvisible reports whether a node or keeper gets only other CAs, of which its handshake shows nothing.
func (c *change) isInvisible() bool {
	return c.role != bundle.Broker && slices.Equal(c.replaced, []string{bundle.CAFile})
}

// reversed returns the change that undoes c.
func (c *change) reversed() *change {
	return &change{role: c.role, who: c.who, dir: c.dir, installed: c.files, files: c.installed}
}

func (m *Machine) planRenewal(ctx context.Context, b *bundle.Bundle) ([]*change, error) {
	var changes []*change
	for _, role := range bundle.Roles {
		dir := m.Folder(role)
		switch {
		case b.Folders[role] == nil:
			continue
		case dir == "" && role == bundle.Broker && len(b.Folders) > 1:
			m.Printf("WARNING: the broker has no files in %s: copy the folder broker to it by hand", bundle.BrokerFolder)
			continue
		case dir == "":
			return nil, refusal("no %s is installed in %s. Run dsvctl install", role, m.Path(Services[role].Folder))
		}
		c, err := compare(role, dir, b, []string{ReplaceCertificates})
		if err != nil {
			return nil, err
		}
		if err := c.checkSuccession(); err != nil {
			return nil, err
		}
		if err := c.checkPeers(ctx, b.Peers); err != nil {
			return nil, err
		}
		changes = append(changes, c)
	}
	return changes, nil
}

// checkSuccession refuses to replace a certificate unasked if that loses something.
func (c *change) checkSuccession() error {
	present := Leaf(c.installed)
	cluster := idOf([]*x509.Certificate{c.leaf()}).Cluster
	switch {
	case present == nil:
		return nil
	case !IsIssuedFor(present, cluster) && present.Issuer.CommonName != identity.BrokerCAPrefix+cluster:
		return refusal("%s has a certificate that DSV has not issued. To give that up, run dsvctl install --replace certificates", c.who)
	case present.NotBefore.After(c.leaf().NotBefore):
		return refusal("%s has a newer certificate already. Check this workstation's clock, and run dsvctl certs renew --push", c.who)
	}
	return c.checkNames()
}

// leaf returns the new certificate, which compare has checked.
func (c *change) leaf() *x509.Certificate { return Leaf(c.files) }

// renewalOwner returns who reads the present key, since a process that was installed by hand may have any user.
func (m *Machine) renewalOwner(c *change) (Owner, error) {
	key := bundle.KeyFile
	if c.installed[bundle.KeystoreFile] != nil {
		key = bundle.KeystoreFile
	}
	info, err := os.Lstat(filepath.Join(c.dir, key))
	if err != nil || info.Mode().Perm()&0o040 != 0 { // The owner of a key for a group tells nothing.
		return m.User(Services[c.role].User)
	}
	return OwnerOf(info), nil
}

func (m *Machine) awaitReload(ctx context.Context, c *change, manifest bundle.Manifest) error {
	until := c.leaf().NotAfter.UTC().Format(time.DateOnly)
	if c.role == bundle.Broker {
		m.Printf("the broker has a certificate until %s for its next start", until)
		return nil
	}
	listen, err := m.listenerOf(c.role, manifest)
	if err != nil {
		return err
	}
	if listen == "" {
		m.Printf("%s has a certificate until %s, and takes its identity from SPIFFE", c.who, until)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reloadTime)
	defer cancel()
	for {
		chain, err := Shown(ctx, address.Loopback(listen))
		switch {
		case errors.Is(err, syscall.ECONNREFUSED):
			m.Printf("%s does not run, and has a certificate until %s for its next start", c.who, until)
			return nil
		case err == nil && chain[0].Equal(c.leaf()):
			m.Printf("%s serves with a certificate until %s", c.who, until)
			return nil
		}
		if !sleep.For(ctx, time.Second) {
			return fmt.Errorf("%s did not take the new certificate in %s. See docs/runbooks/node-down.md#the-node-refuses-a-file", c.who, c.dir)
		}
	}
}

// listenerOf returns where a process shows the certificate of its folder, or "" if it uses SPIFFE.
func (m *Machine) listenerOf(role bundle.Role, manifest bundle.Manifest) (string, error) {
	switch {
	case m.Environment(role)[identity.SocketVar] != "":
		return "", nil
	case role == bundle.Keeper && m.KeeperListen() == defaultKeeperListen:
		return fmt.Sprintf(":%d", manifest.KeeperPort), nil
	case role == bundle.Keeper:
		return m.KeeperListen(), nil
	}
	cfg, err := m.NodeConfig()
	if cfg.APIIdentity == cfg.Identity {
		return cfg.API.Listen, err
	}
	return cfg.Peer.Listen, err
}
