package core

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
)

// Protect appends a CONFIG that protects prefixes to all partitions. Nodes apply it as they read on.
func (c *Cluster) Protect(prefixes ...string) {
	c.T.Helper()
	next := c.conf
	next.Protected = prefixes
	c.ActivateConfig(next, c.raw.Partitions()...)
}

// GrantEndToEnd is Grant for an end-to-end token.
func (c *Cluster) GrantEndToEnd(name string, verbs auth.Verb, prefixes ...string) (text dsv.Secret, id string) {
	c.T.Helper()
	token := auth.NewToken()
	s, err := auth.Issue(token, auth.TokenRequest{Name: name, Prefixes: prefixes, Verbs: verbs.Names(), EndToEnd: true})
	c.Must(err)
	c.Append(commitlog.Control, c.Signed(s))
	return token.EndToEndText(), token.ID
}
