package gateway_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

// The watcher of a tree is told of each change once, whichever node it asks next.
func TestWatchTree(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		cursor := ""
		next := func(n *core.Node, want ...string) {
			t.Helper()
			answer, err := n.Gateway.Watches.WatchTree(ctx, n.Session(), "app", cursor)
			cursor = answer.Cursor
			var got []string
			for _, name := range answer.Changes {
				got = append(got, fmt.Sprintf("%s:%s %d %t", name.Namespace, name.Key, name.Version, name.Deleted))
			}
			if slices.Sort(got); err != nil || !slices.Equal(got, want) {
				t.Fatalf("%q, %v; want %q", got, err, want)
			}
		}
		n := c.Nodes[0]
		write := func(ns string, op dsv.Op) {
			p := core.Path(ns, "K")
			op.Key = p.Key
			_, err := n.Gateway.Secrets.Write(ctx, n.Session(), p.NS, op, gateway.Meta{})
			c.Must(err)
		}
		put := dsv.Op{Kind: dsv.OpPut, Value: dsv.SecretOf([]byte("v"))}
		write("app", put)
		next(n)
		write("apple", put)
		next(n)
		write("app/brief", put)
		write("app/brief", dsv.Op{Kind: dsv.OpPurge})
		put.TTLSeconds = 60
		write("app/a/b", put)
		c.Nodes[1].Stop()
		c.Nodes[1].Start()
		c.Nodes[1].Ready()
		next(c.Nodes[1], "app/a/b:K 1 false", "app/brief:K 0 true")
		c.CutLog(2)
		time.Sleep(time.Minute)
		next(n, "app/a/b:K 1 true")
		next(n)

		_, err := c.Nodes[2].Gateway.Watches.WatchTree(ctx, c.Nodes[2].Session(), "app", cursor)
		kind(t, "a node that cannot read the log", err, dsv.KindUnavailable)
		c.HealLog(2)
		for _, bad := range []string{"1", "?", cursor + ".0", cursor + "zzzzzzzzzzzzzzz"} {
			_, err = n.Gateway.Watches.WatchTree(ctx, n.Session(), "app", bad)
			kind(t, bad, err, dsv.KindInvalid)
		}
	})
}

func TestWatchTreeCallsNoArrivingSecretRemoved(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		answer, err := n.Gateway.Watches.WatchTree(ctx, n.Session(), "app", "")
		c.Must(err)
		after := func(want string, ops ...dsv.Op) {
			t.Helper()
			for _, op := range ops {
				do(t, n, n.Session(), op, "")
			}
			answer, err = n.Gateway.Watches.WatchTree(ctx, n.Session(), "app", answer.Cursor)
			got := ""
			for _, name := range answer.Changes {
				got += fmt.Sprint(name.Version, name.Deleted)
			}
			if err != nil || got != want {
				t.Fatalf("%q, %v; want %q", got, err, want)
			}
		}
		ago := func(d time.Duration) dsv.Time { return dsv.Time{Time: time.Now().Add(-d)} }
		imported := func(version uint64, interval dsv.Interval) dsv.Op {
			in := &dsv.ImportedVersion{Version: version, Intervals: []dsv.Interval{interval}, Last: interval.To.IsZero()}
			return dsv.Op{Kind: dsv.OpImport, Import: in}
		}
		first := dsv.Interval{From: ago(2 * time.Hour), To: ago(time.Hour)}
		limit := dsv.LimitsChange{MaxVersions: new(int64(5))}
		after("", dsv.Op{Kind: dsv.OpSetMetadata, Metadata: &dsv.MetadataChange{LimitsChange: limit}})
		after("", imported(1, first))
		after("2 false", imported(2, dsv.Interval{From: first.To}))
		after("2 true", dsv.Op{Kind: dsv.OpDelete})
		after("0 true", dsv.Op{Kind: dsv.OpPurge}, imported(1, first))
	})
}
