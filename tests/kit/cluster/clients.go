package cluster

import (
	"bytes"
	"context"
	"os"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Endpoint is the base URL of node i (from 0).
func (c *Cluster) Endpoint(i int) string {
	return "https://" + c.opt.Machine.At(string(c.NodeID(i)), c.topo.Nodes[i].Ports.API)
}

// Endpoints returns the base URLs of all nodes.
func (c *Cluster) Endpoints() (out []string) {
	for i := range c.nodes {
		out = append(out, c.Endpoint(i))
	}
	return out
}

// Issue makes a token through a client.
func (c *Cluster) Issue(ctx context.Context, cl *client.Client, r auth.TokenRequest) (auth.Token, error) {
	t := auth.NewToken()
	s, err := auth.Issue(t, r)
	if err != nil {
		return t, err
	}
	return t, c.PutAdminSetting(ctx, cl, s)
}

// PutAdminSetting signs a setting with the admin token and sends it through a client.
func (c *Cluster) PutAdminSetting(ctx context.Context, cl *client.Client, s *metapb.Setting) error {
	text, err := os.ReadFile(c.lay.AdminToken())
	if err != nil {
		return err
	}
	admin, err := auth.ParseToken(bytes.TrimSpace(text))
	if err != nil {
		return err
	}
	scope, err := cl.SettingScope(ctx)
	if err != nil {
		return err
	}
	admin.Sign(auth.SigningScope(s, scope), s)
	_, err = cl.PutSetting(ctx, auth.ToAPISetting(s))
	return err
}

// Token is the everyday token.
func (c *Cluster) Token() (dsv.Secret, error) {
	b, err := os.ReadFile(c.lay.Token())
	return dsv.SecretOf(bytes.TrimSpace(b)), err
}

// Client returns a client of the given nodes that uses the everyday token. If none is given, it uses all nodes.
func (c *Cluster) Client(nodes ...int) (*client.Client, error) {
	return c.client(0, nodes)
}

// LongTimeoutClient is Client with a timeout that outlasts a busy machine, on which a node refuses writes whenever its
// broker stalls.
func (c *Cluster) LongTimeoutClient(nodes ...int) (*client.Client, error) {
	return c.client(long.Timeout, nodes)
}

func (c *Cluster) client(timeout time.Duration, nodes []int) (*client.Client, error) {
	token, err := c.Token()
	if err != nil {
		return nil, err
	}
	cc := client.Config{Token: token, CAFile: c.lay.CACert(), Timeout: timeout}
	for _, i := range nodes {
		cc.Endpoints = append(cc.Endpoints, c.Endpoint(i))
	}
	if len(nodes) == 0 {
		cc.Endpoints = c.Endpoints()
	}
	return client.New(cc)
}
