package dev

import (
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func (c *Cluster) endToEndTokenFile() string { return filepath.Join(c.opt.Dir, "end-to-end.token") }

// protect protects prefixes in the running cluster, and makes its end-to-end token.
func (c *Cluster) protect(ctx context.Context, prefixes dsv.Protected) (err error) {
	request := auth.TokenRequest{Name: "end-to-end", Prefixes: []string{""}, Verbs: auth.AllVerbs.Names(), EndToEnd: true}
	if c.mem != nil { // Its first CONFIG has the prefixes.
		c.protection = protect.Status{Prefixes: prefixes, Fingerprint: c.topo.Cluster.ID}
		c.endToEndToken, err = c.MakeToken(ctx, request)
		return err
	}
	if err := c.protectInDir(ctx, prefixes); err != nil {
		return err
	}
	if text, _ := os.ReadFile(c.endToEndTokenFile()); len(text) > 0 {
		c.endToEndToken = client.TokenOf(text)
		return nil
	}
	c.endToEndToken, err = c.MakeToken(ctx, request)
	if err != nil {
		return err
	}
	return os.WriteFile(c.endToEndTokenFile(), c.endToEndToken.Reveal(), 0o600)
}

func (c *Cluster) protectInDir(ctx context.Context, prefixes dsv.Protected) error {
	key, err := setup.OperatorKey(c.layout.OperatorKey(1))
	if err != nil {
		return err
	}
	defer clear(key)
	r, err := setup.Open(c.opt.Dir, io.Discard)
	if err != nil {
		return err
	}
	defer r.Close()
	c.protection, err = protect.Add(ctx, r, key, prefixes, func(dsv.Protected) error { return nil })
	return err
}

// Protected returns all protected prefixes. This and the methods below need Options.Protect.
func (c *Cluster) Protected() dsv.Protected { return c.protection.Prefixes }

// Fingerprint returns what an end-to-end client pins.
func (c *Cluster) Fingerprint() string { return c.protection.Fingerprint }

// EndToEndToken returns a copy of an end-to-end token with the everyday token's rights.
func (c *Cluster) EndToEndToken() dsv.Secret { return clone(c.endToEndToken) }

// EndToEndContext is Context for end-to-end mode.
func (c *Cluster) EndToEndContext() contexts.Context {
	pinned := c.Context()
	pinned.Fingerprint = c.Fingerprint()
	pinned.GatewayTokenFile = pinned.TokenFile
	pinned.TokenFile = c.endToEndTokenFile()
	if !c.Protected().Covers(pinned.Namespace) {
		pinned.Namespace = c.Protected()[0]
	}
	return pinned
}

// EndToEndExport returns the line that puts a shell with the Exports into end-to-end mode.
func (c *Cluster) EndToEndExport() string {
	token := "DSV_TOKEN_FILE=" + setup.ShellWord(c.endToEndTokenFile())
	if c.mem != nil {
		token = "DSV_TOKEN=" + string(c.endToEndToken.Reveal())
	}
	return "export DSV_FINGERPRINT=" + c.Fingerprint() + " " + token
}
