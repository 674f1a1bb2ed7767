package gateway_test

import (
	"errors"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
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
		if n.Gateway.Secrets.Lag(ns) == 0 || n.Gateway.Secrets.Lag(dsv.Namespace{}) == 0 {
			t.Error("other local answers do not say that they may be old")
		}
		disk.Full.Store(false)
		c.Eventually(time.Minute, func() error { return n.Rep.Health.Check(health.StopsApplying) })
		f, err = get(n, dsv.ReadOptions{})
		value(t, "with room again", f, err, "w", 2)
	})
}

// fill makes the disks of some nodes full, before these have had a record to apply.
func fill(c *core.Cluster, nodes ...int) {
	var disks []*core.Disk
	for _, i := range nodes {
		disks = append(disks, c.Nodes[i].FillableDisk())
	}
	c.WaitSettled(time.Minute)
	for j, i := range nodes {
		disks[j].Full.Store(true)
		c.Nodes[i].Describe.Set(func(info *wire.Info) { info.DiskFree, info.DiskFloor = 1, 100 })
	}
}

func putSetting(c *core.Cluster, at int, s *auth.Setting) (dsv.SettingApplied, error) {
	return c.Nodes[at].Gateway.Access.PutSetting(ctx, auth.ToAPISetting(c.Signed(s).GetSetting()))
}

func newToken() *auth.Setting {
	return crypt.Must(auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "x", Prefixes: []string{"a"}, Verbs: []string{"read"}}))
}

func TestFullDisksAdmitOnlyWhatTakesARightAway(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[4], "K", "v")
		_, role := c.TokenWith("app", core.Rules("a=read,list"))
		change := func(rules ...string) *auth.Setting {
			return crypt.Must(auth.RoleSetting(dsv.Role{PolicyItem: role, Rules: core.Rules(rules...)}))
		}
		fill(c, 0, 1, 2)
		end := c.Nodes[4].Rep.Partitions.Applied(commitlog.Control)
		for what, s := range map[string]*auth.Setting{"a token": newToken(), "a wider role": change("a=read,list,update", "b=read")} {
			for _, at := range []int{0, 4} {
				if _, err := putSetting(c, at, s); dsv.KindOf(err) != dsv.KindDiskFull {
					t.Errorf("%s at node %d: %v", what, at, err)
				}
			}
		}
		c.ExchangeInfo(3)
		f, err := get(c.Nodes[4], dsv.ReadOptions{})
		value(t, "after the refusals", f, err, "v", 1)
		if got := c.Nodes[4].Rep.Partitions.Applied(commitlog.Control); got != end {
			t.Errorf("%d records for what was refused", got-end)
		}

		done, err := putSetting(c, 4, change("a=read", "b=read"))
		if err != nil || len(done.Full) != 3 || !done.StopsReads {
			t.Errorf("a narrower role: %+v, %v", done, err)
		}
		c.ExchangeInfo(3)
		full := c.Nodes[0].Gateway.Auth
		if _, err := full.Authenticate(ctx, c.Token); dsv.CodeOf(err) != dsv.CodeDiskFull {
			t.Errorf("a caller of a full node: %v", err)
		}
		if _, err := full.AuthenticateScraper(ctx, c.Token); err != nil {
			t.Errorf("a scraper of a full node: %v", err)
		}
		if _, err := full.AuthenticateScraper(ctx, auth.NewToken().Text()); dsv.KindOf(err) != dsv.KindUnauthenticated {
			t.Errorf("a scraper with an unknown token: %v", err)
		}
	})
}

func TestFewFullDisksAdmitANewToken(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		fill(c, 0, 1)
		if _, err := putSetting(c, 0, newToken()); dsv.KindOf(err) != dsv.KindUnavailable {
			t.Errorf("at a full node: %v", err)
		}
		if done, err := putSetting(c, 4, newToken()); err != nil || len(done.Full) != 2 || done.StopsReads {
			t.Errorf("at a node with room: %+v, %v", done, err)
		}
		c.Nodes[2].Stop()
		if _, err := putSetting(c, 4, newToken()); dsv.KindOf(err) != dsv.KindDiskFull {
			t.Errorf("while a third node is down: %v", err)
		}
	})
}
