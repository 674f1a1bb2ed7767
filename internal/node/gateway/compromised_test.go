package gateway_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Machines are compromised one after the other. Status counts the secrets that need a new value, and a list
// names them. The shards of a successor are those of the one before it.
func TestCompromisedMachines(t *testing.T) {
	bubble(t, core.Options{Nodes: 8, Quorum: dsv.Quorum{K: 2, N: 4, W: 3}, Repair: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		var older []string // the warnings about versions before the last
		look := func(when string, read, near string, names ...string) {
			t.Helper()
			s, err := n.Gateway.Cluster.Status(ctx, n.Session())
			c.Must(err)
			var want []string
			if read != "" {
				want = append(want, "assume that "+read+" secrets of app have leaked")
			}
			if near != "" {
				want = append(want, "stolen nodes hold 1 shards each of "+near+" secrets of app")
			}
			want = append(want, older...)
			if !slices.EqualFunc(s.Warnings, want, strings.HasPrefix) {
				t.Errorf("%s: %q, want %q", when, s.Warnings, want)
			}
			list, err := n.Gateway.Secrets.List(ctx, n.Session(), core.Path("app", "A").NS, dsv.ListOptions{Limit: 10, Deleted: true})
			c.Must(err)
			var got []string
			for _, name := range list.Names {
				if name.Stolen {
					got = append(got, name.Key)
				}
			}
			if !slices.Equal(got, names) {
				t.Errorf("%s: %q need a new value, want %q", when, got, names)
			}
		}
		compromise := func(old, learner int) {
			t.Helper()
			next, _, err := c.Config().AssignLearners(c.Nodes[old].ID, c.Nodes[learner].ID)
			c.Must(err)
			c.Nodes[old].Stop()
			next = next.RemoveCompromised(c.Nodes[old].ID)
			c.ActivateConfig(next, commitlog.Control, 0)
			c.Eventually(time.Minute, func() error {
				for _, n := range c.Nodes {
					if n.Rep != nil && slices.Contains(next.Members, n.ID) && (n.Rep.Partitions.Config().Epoch < c.Config().Epoch || !n.Rep.Freshness.InSync()) {
						return errors.New(string(n.ID) + " lacks shards")
					}
				}
				return nil
			})
		}
		for _, key := range []string{"A", "B", "C", "D"} {
			put(t, n, key, "old")
		}
		look("before", "", "")
		compromise(3, 4)
		look("one was stolen", "", "4", "A", "B", "C", "D")
		put(t, n, "A", "new")
		rollback := dsv.Op{Kind: dsv.OpPut, Key: path("A").Key, Value: dsv.SecretOf([]byte("old")), IfLastVersion: num(2), Force: true}
		_, _, err := n.Gateway.Secrets.WriteEntry(ctx, n.Session(), path("A").NS, rollback, gateway.PlainForm{}, gateway.Meta{})
		kind(t, "a rollback through Vault's API", err, dsv.KindUnprocessable)
		_, err = send(n, dsv.OpDestroy, n.Session(), request{Path: path("B"), All: true})
		c.Must(err)
		older = []string{"stolen nodes hold 1 shards each of 1 older versions in app"}
		look("one has a new value, and one is destroyed", "", "2", "C", "D")
		if h, err := n.Gateway.Secrets.History(ctx, n.Session(), path("A"), dsv.ReadOptions{}); err != nil || !h.Versions[0].Stolen || h.Versions[1].Stolen {
			t.Errorf("only the first version is exposed: %+v, %v", h, err)
		}
		compromise(4, 5)
		look("its successor was stolen", "", "3", "A", "C", "D")
		compromise(2, 6)
		older = []string{"assume that 1 older versions in app have leaked"}
		look("another one was stolen", "3", "", "A", "C", "D")
		put(t, n, "D", "new")
		put(t, n, "E", "new")
		older = []string{"assume that 2 older versions in app have leaked"}
		look("two have new values", "2", "", "A", "C")
		rollback.Value = dsv.SecretOf([]byte("newest"))
		_, _, err = n.Gateway.Secrets.WriteEntry(ctx, n.Session(), path("A").NS, rollback, gateway.PlainForm{}, gateway.Meta{})
		c.Must(err)
		put(t, n, "C", "new")
		older = []string{"assume that 4 older versions in app have leaked"}
		look("all have new values", "", "")
		for key, versions := range map[string][]uint64{"A": {1, 2}, "C": {1}, "D": {1}} {
			_, err := send(n, dsv.OpDestroy, n.Session(), request{Path: path(key), Versions: versions})
			c.Must(err)
		}
		older = nil
		look("the older versions are destroyed", "", "")
		if h, err := n.Gateway.Secrets.History(ctx, n.Session(), path("A"), dsv.ReadOptions{}); err != nil || !h.Versions[0].WasStolen || h.Versions[2].WasStolen {
			t.Errorf("the destroyed versions were exposed, and the newest is not: %+v, %v", h, err)
		}
		look("all still have", "", "")
		compromise(1, 7)
		look("a third one was stolen", "", "4", "A", "C", "D", "E")
	})
}
