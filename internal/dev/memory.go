package dev

import (
	"bytes"
	"context"
	"crypto/ed25519"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// memory replaces the directory of a cluster that writes no file. It has the CA, the keys and the tokens.
type memory struct {
	ca                *identity.CA
	logKey, gossipKey dsv.Secret
	keys              setup.Keys
	token             dsv.Secret
	admin             dsv.Secret // the admin token
	vaultToken        dsv.Secret // for Vault's clients
}

// prepareMemory does what prepareDir does, without a directory.
func (c *Cluster) prepareMemory(ctx context.Context) (err error) {
	if c.topo, err = newTopology(c.opt.FirstPort); err != nil {
		return err
	}
	c.topo.Protected = c.opt.Protect
	if err := c.topo.Check(); err != nil { // Check also fills in the defaults.
		return err
	}
	m := &memory{keys: setup.NewKeys(&c.topo), logKey: identity.NewKey(), gossipKey: identity.NewKey()}
	c.mem = m
	if err := c.topo.SignFirstConfig(m.keys); err != nil {
		return err
	}
	if m.ca, err = identity.NewCA(c.topo.Cluster.Name, setup.DefaultCertificateLife); err != nil {
		return err
	}
	if err := c.startBroker(); err != nil {
		return err
	}
	operator, err := m.issue(identity.RoleOperator, "operator")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, setup.DefaultTimeout)
	defer cancel()
	m.token, m.admin, err = setup.InitLog(ctx, setup.LogOptions{Topology: c.topo, Identity: operator, Key: m.logKey,
		Operator: ed25519.NewKeyFromSeed(m.keys.Operators[0].Reveal()), Logger: c.opt.Logger})
	return err
}

// issue makes a certificate for a process that is reached at hosts.
func (m *memory) issue(role identity.Role, name string, hosts ...string) (*identity.Identity, error) {
	cert, key, err := m.ca.Issue(role, name, hosts, setup.DefaultCertificateLife)
	if err != nil {
		return nil, err
	}
	defer clear(key)
	return identity.FromPEM(m.ca.PEM(), cert, key)
}

func clone(s dsv.Secret) dsv.Secret { return dsv.SecretOf(bytes.Clone(s.Reveal())) }

// wipe overwrites the keys.
func (m *memory) wipe() {
	m.logKey.Wipe()
	m.gossipKey.Wipe()
	m.keys.Wipe()
	m.token.Wipe()
	m.admin.Wipe()
	m.vaultToken.Wipe()
}
