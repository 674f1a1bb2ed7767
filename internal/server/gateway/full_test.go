package gateway_test

import (
	"errors"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/server/health"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A node that applies nothing, for its disk is full, refuses at once what needs
// the newest state, names the disk and not the log, and appends nothing.
func TestNodeThatAppliesNothing(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, m := c.Nodes[0], c.Nodes[1]
		disk := n.FillableDisk()
		put(t, n, "K", "v")
		c.WaitSettled(time.Minute)
		s := n.Session()
		disk.Full.Store(true)
		w := put(t, m, "K", "w")
		id, err := dsv.ParseTxID(w.Operation)
		c.Must(err)
		c.Eventually(time.Minute, func() error {
			if !n.Rep.Health.Has(health.StopsApplying) {
				return errors.New("it applies")
			}
			return nil
		})
		c.WaitSettledExcept(time.Minute, 0)
		end := c.AppendBarrier(0)
		ns := path("K").NS
		for what, ask := range map[string]func() error{
			"get":           func() error { _, err := get(n, dsv.ReadOptions{}); return err },
			"at an instant": func() error { _, err := get(n, dsv.ReadOptions{At: time.Now().Add(time.Hour)}); return err },
			"index":         func() error { _, err := get(n, dsv.ReadOptions{Consistency: dsv.Index}); return err },
			"min position":  func() error { _, err := get(n, dsv.ReadOptions{MinPosition: &w.Position}); return err },
			"list":          func() error { _, err := n.Gateway.Secrets.List(ctx, s, ns, dsv.ListOptions{Limit: 10}); return err },
			"operation":     func() error { _, err := n.Gateway.Secrets.Operation(ctx, s, id); return err },
			"create a token": func() error {
				_, err := n.Gateway.Access.PutSetting(ctx, auth.ToAPISetting(c.Signed(auth.Revocation(c.Admin.ID)).GetSetting()))
				return err
			},
			"batch of gets": func() error {
				_, err := n.Gateway.Secrets.Batch(ctx, s, ns, []dsv.Op{{Kind: dsv.OpGet, Key: path("K").Key}}, request{}.Meta)
				return err
			},
		} {
			began := time.Now()
			err := ask()
			if dsv.KindOf(err) != dsv.KindUnavailable || dsv.CodeOf(err) != dsv.CodeDiskFull {
				t.Errorf("%s: %v", what, err)
			}
			if d := time.Since(began); d > 100*time.Millisecond {
				t.Errorf("%s: refused after %v", what, d)
			}
		}
		if got := c.AppendBarrier(0); got != end+1 {
			t.Errorf("%d records for what was refused", got-end-1)
		}
		f, err := get(n, dsv.ReadOptions{Consistency: dsv.Local})
		value(t, "local", f, err, "v", 1)
		if f.Lag == 0 {
			t.Error("an old answer does not say that it may be old")
		}
		disk.Full.Store(false)
		c.Eventually(time.Minute, func() error { return n.Rep.Health.Check(health.StopsApplying) })
		f, err = get(n, dsv.ReadOptions{})
		value(t, "with room again", f, err, "w", 2)
	})
}
