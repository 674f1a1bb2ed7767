package dev

import (
	"context"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv/internal/access/auth"
)

// Vault's clients take their token from the environment, which every program of the shell inherits. So they get one of
// their own, and dsvctl run does not pass its token on.

func (c *Cluster) vaultTokenFile() string { return filepath.Join(c.opt.Dir, "vault-clients.token") }

// hasVaultTokenFile reports whether the cluster's directory has the token for Vault's clients.
func (c *Cluster) hasVaultTokenFile() bool {
	info, err := os.Stat(c.vaultTokenFile())
	return err == nil && info.Size() > 0
}

// makeVaultToken makes the token for Vault's clients, unless the directory has it. It has the everyday token's rights.
func (c *Cluster) makeVaultToken(ctx context.Context) error {
	if c.mem == nil && c.hasVaultTokenFile() {
		return nil
	}
	text, err := c.MakeToken(ctx, auth.TokenRequest{Name: "vault-clients", Prefixes: []string{""}, Verbs: auth.AllVerbs.Names()})
	if err != nil {
		return err
	}
	if c.mem != nil {
		c.mem.vaultToken = text
		return nil
	}
	defer text.Wipe()
	return os.WriteFile(c.vaultTokenFile(), text.Reveal(), 0o600)
}
