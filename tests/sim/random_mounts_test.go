package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// mountClient enables a nested mount, writes into it, raises its version and disables it, each at a random node.
// A request that has failed may still take effect later, so each round has a mount of its own.
func (r *run) mountClient(ctx context.Context) {
	l := &lifecycle{run: r, rnd: r.random(97)}
	for round := 0; ctx.Err() == nil; round++ {
		path := pathOf(fmt.Sprint("life/mount", round), "K").NS
		secret := pathOf(path.String()+"/app", "K")
		step := func(want dsv.Mount, ask func(*gateway.Gateway, *gateway.Session) error) {
			time.Sleep(time.Duration(l.rnd.IntN(2000)) * time.Millisecond)
			l.insist(ask)
			want.Path = path.String()
			l.insist(func(c *gateway.Gateway, s *gateway.Session) error {
				got, err := c.Mounts.MountOf(l.ctx, s, secret.NS)
				if err == nil && fmt.Sprint(got) != fmt.Sprint(want) {
					l.t.Errorf("the mount is %+v, want %+v", got, want)
				}
				return err
			})
		}
		step(dsv.Mount{Version: 1}, func(c *gateway.Gateway, s *gateway.Session) error {
			_, err := c.Mounts.EnableMount(l.ctx, s, path, dsv.MountChange{Version: 1}, gateway.Meta{})
			return err
		})
		l.insist(func(c *gateway.Gateway, s *gateway.Session) error {
			put := dsv.Op{Kind: dsv.OpPut, Key: secret.Key, Value: dsv.SecretOf([]byte("c9-0K is secret"))}
			_, err := c.Secrets.Write(l.ctx, s, secret.NS, put, gateway.Meta{IdempotencyKey: "mounted"})
			return err
		})
		step(dsv.Mount{Version: 2}, func(c *gateway.Gateway, s *gateway.Session) error {
			_, err := c.Mounts.TuneMount(l.ctx, s, path, dsv.MountChange{Version: 2}, gateway.Meta{})
			return err
		})
		step(dsv.Mount{Version: 2, Disabled: true}, func(c *gateway.Gateway, s *gateway.Session) error {
			return c.Mounts.DisableMount(l.ctx, s, path, false, gateway.Meta{})
		})
		l.insist(func(c *gateway.Gateway, s *gateway.Session) error {
			_, err := c.Secrets.Entry(l.ctx, s, secret, 0)
			if err == nil {
				l.t.Errorf("%s has outlasted its mount", secret)
			}
			if dsv.KindOf(err) == dsv.KindNotFound {
				return nil
			}
			return err
		})
		l.done.add("(lifecycle: mount)")
	}
}
