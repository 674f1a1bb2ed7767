package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Pages of namespaces have each one once, and only those that the caller may list.
func TestNamespaces(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		for _, ns := range []string{"a", "a-b", "a/b", "a/b/c", "a/gone", "ab", "b/x", "b/y"} {
			for _, key := range []string{"K", "L"} {
				_, err := n.Put(core.Path(ns, key), "v")
				c.Must(err)
				if ns == "a/gone" {
					_, err = send(n, dsv.OpDelete, n.Session(), request{Path: core.Path(ns, key)})
					c.Must(err)
				}
			}
		}
		some, _ := c.Grant("some", auth.List, "a/b", "a/b/c", "b/y")
		c.Eventually(time.Minute, func() error { _, err := c.Nodes[1].Gateway.Auth.Authenticate(ctx, some); return err })
		for _, x := range []struct {
			token dsv.Secret
			dsv.ListOptions
			want string
		}{
			{c.Token, dsv.ListOptions{}, "a a-b a/b a/b/c ab b/x b/y"},
			{c.Token, dsv.ListOptions{Prefix: "a", Deleted: true}, "a a/b a/b/c a/gone"},
			{some, dsv.ListOptions{}, "a/b a/b/c b/y"},
			{some, dsv.ListOptions{Prefix: "b"}, "b/y"},
		} {
			var got []string
			for x.Limit = 2; ; {
				page, err := c.Nodes[1].Gateway.Secrets.Namespaces(ctx, c.Nodes[1].As(x.token), x.ListOptions)
				c.Must(err)
				if got, x.After = append(got, page.Namespaces...), page.Next; page.Next == "" {
					break
				}
			}
			if strings.Join(got, " ") != x.want {
				t.Errorf("below %q: %v, want %s", x.Prefix, got, x.want)
			}
		}
	})
}
