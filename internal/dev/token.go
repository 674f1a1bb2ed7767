package dev

import (
	"context"
	"os"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
)

// tokenTimeout is long enough for a busy machine, since whoever starts a cluster would rather wait than start again.
const tokenTimeout = 2 * time.Minute

// MakeToken creates a token that is signed with the admin token, and returns its text.
func (c *Cluster) MakeToken(ctx context.Context, r auth.TokenRequest) (dsv.Secret, error) {
	cfg := client.Config{Endpoints: c.Endpoints(), Timeout: tokenTimeout}
	var adminText dsv.Secret
	if c.mem != nil {
		cfg.CAPEM = c.mem.ca.PEM()
		adminText = clone(c.mem.admin)
	} else {
		cfg.CAFile = c.layout.CACert()
		text, err := os.ReadFile(c.layout.AdminToken())
		if err != nil {
			return dsv.Secret{}, err
		}
		adminText = client.TokenOf(text)
	}
	defer adminText.Wipe()
	admin, err := auth.ParseToken(adminText.Reveal())
	if err != nil {
		return dsv.Secret{}, err
	}
	defer admin.Secret.Wipe()
	return issue(ctx, cfg, admin, r)
}

// issue signs a new token with admin, registers it with the cluster, and returns its text.
func issue(ctx context.Context, cfg client.Config, admin auth.Token, r auth.TokenRequest) (dsv.Secret, error) {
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
	admin.Sign(auth.SigningScope(setting, scope), setting)
	if _, err := api.PutSetting(ctx, auth.ToAPISetting(setting)); err != nil {
		return dsv.Secret{}, err
	}
	if r.EndToEnd {
		return token.EndToEndText(), nil
	}
	return token.Text(), nil
}
