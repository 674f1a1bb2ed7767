package dev

import (
	"context"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/auth"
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
	cfg := client.Config{Endpoints: c.Endpoints()}
	var adminText dsv.Secret
	switch {
	case c.mem != nil:
		cfg.CAPEM = c.mem.ca.PEM()
		adminText = clone(c.mem.admin)
	case c.hasVaultTokenFile():
		return nil
	default:
		cfg.CAFile = c.lay.CACert()
		text, err := os.ReadFile(c.lay.AdminToken())
		if err != nil {
			return err
		}
		adminText = client.TokenOf(text)
	}
	defer adminText.Wipe()
	admin, err := auth.ParseToken(adminText.Reveal())
	if err != nil {
		return err
	}
	defer admin.Secret.Wipe()
	text, err := issue(ctx, cfg, admin, auth.Request{Name: "vault-clients", Prefixes: []string{""}, Verbs: auth.AllVerbs.Names()})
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

// issue has the cluster accept a new token, and returns its text.
func issue(ctx context.Context, cfg client.Config, admin auth.Token, r auth.Request) (dsv.Secret, error) {
	api, err := client.New(cfg)
	if err != nil {
		return dsv.Secret{}, err
	}
	defer api.Close()
	token := auth.NewToken()
	defer token.Secret.Wipe()
	setting, err := auth.Issue(token, r)
	if err != nil {
		return dsv.Secret{}, err
	}
	scope, err := api.SettingScope(ctx)
	if err != nil {
		return dsv.Secret{}, err
	}
	admin.Sign(auth.Scope(setting, scope), setting)
	if _, err := api.PutSetting(ctx, auth.ToSend(setting)); err != nil {
		return dsv.Secret{}, err
	}
	return token.Text(), nil
}
