package gateway_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/tests/kit/core"
)

var guarded = core.Path("app/pay", "K")

func errOf[T any](_ T, err error) error { return err }

func TestAGatewaySaysWhyItRefusesAProtectedPrefix(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, above, none := c.Nodes[0], path("K").NS, gateway.Meta{}
		c.Must(errOf(n.Gateway.Mounts.EnableMount(ctx, n.Session(), above, dsv.MountChange{}, none)))
		cursor, err := n.Gateway.Watches.WatchTree(ctx, n.Session(), "app", "")
		c.Must(err)
		put(t, n, "K", "open")
		written, err := n.Put(guarded, "old")
		c.Must(err)
		waiting, before := make(chan error), n.Session()
		go func() { waiting <- errOf(n.Gateway.Watches.Changes(ctx, before, guarded.NS, "", &written.Position)) }()
		c.Protect("app/pay")
		time.Sleep(time.Second)

		s := n.Session()
		for what, err := range map[string]error{
			"an open watch": <-waiting,
			"get":           errOf(get(n, dsv.ReadOptions{}, guarded)),
			"local head":    errOf(head(n, dsv.ReadOptions{Consistency: dsv.Local}, guarded)),
			"put below":     errOf(n.Put(core.Path("app/pay/eu", "K"), "v")),
			"purge":         errOf(send(n, dsv.OpPurge, s, request{Path: guarded})),
			"history":       errOf(n.Gateway.Secrets.History(ctx, s, guarded, dsv.ReadOptions{})),
			"list":          errOf(n.Gateway.Secrets.List(ctx, s, guarded.NS, dsv.ListOptions{Limit: 9})),
			"namespaces":    errOf(n.Gateway.Secrets.Namespaces(ctx, s, dsv.ListOptions{Prefix: "app/pay", Limit: 9})),
			"limits above":  errOf(n.Gateway.Secrets.SetLimits(ctx, s, above, dsv.LimitsChange{TTLSeconds: new(int64(60))}, none)),
			"mount":         errOf(n.Gateway.Mounts.EnableMount(ctx, s, guarded.NS, dsv.MountChange{}, none)),
			"disable above": n.Gateway.Mounts.DisableMount(ctx, s, above, false, none),
		} {
			if dsv.CodeOf(err) != dsv.CodeProtected || !strings.Contains(err.Error(), "prefix app/pay") {
				t.Errorf("%s: %v", what, err)
			}
		}

		found, err := get(n, dsv.ReadOptions{})
		value(t, "the mount's other secret", found, err, "open", 1)
		listed, err := n.Gateway.Secrets.Namespaces(ctx, s, dsv.ListOptions{Limit: 9})
		if err != nil || !slices.Equal(listed.Namespaces, []string{"app"}) {
			t.Errorf("a list above: %v, %v", listed, err)
		}
		changed, err := n.Gateway.Watches.WatchTree(ctx, s, "app", cursor.Cursor)
		if err != nil || len(changed.Changes) != 1 || changed.Changes[0].Namespace != "app" {
			t.Errorf("a watch above: %v, %v", changed, err)
		}
		c.Must(errOf(n.Put(core.Path("app/payroll", "K"), "v")))
		c.Must(s.Authorize(gateway.OnSecret(auth.Audit, guarded)))
		c.Must(n.Gateway.Mounts.DisableMount(ctx, s, above, true, none))
	})
}

// The control topic never gets the CONFIG here, and the node that asks checks nothing.
func TestHoldersGiveNoNodeAProtectedShard(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		endToEnd, _ := c.GrantEndToEnd("pay", auth.AllVerbs, "")
		c.Must(errOf(n.Put(guarded, "old")))
		time.Sleep(time.Second)
		v, _ := c.Newest(0, guarded)
		shardsFor := func(token dsv.Secret, q replica.FetchRequest) (shards int) {
			q.Set, q.Version = v.ShareSet, v.Number
			g := n.Peers.Gather(ctx, c.Members()[1:], q, peer.Proof{Signer: c.Signer(token), Verbs: auth.Read})
			defer g.Close()
			g.More(4)
			for r, ok := g.Next(ctx, time.Second); ok; r, ok = g.Next(ctx, time.Second) {
				shards += min(len(r.Response.Shard), 1)
			}
			return shards
		}
		if got := shardsFor(c.Token, replica.FetchRequest{Path: guarded}); got != 4 {
			t.Fatalf("before the protection, %d holders give their shard", got)
		}
		if got := shardsFor(endToEnd, replica.FetchRequest{Path: guarded}); got != 0 {
			t.Errorf("%d holders let a node speak for an end-to-end token", got)
		}

		next := c.Config()
		next.Protected = dsv.Protected{"app/pay"}
		c.ActivateConfig(next, 0)
		time.Sleep(time.Second)
		if c.Nodes[1].Rep.Partitions.ControlEpoch() != 1 {
			t.Fatal("the control topic does not lag")
		}
		for _, q := range []replica.FetchRequest{
			{Path: guarded}, {Path: guarded, ShardOnly: true}, {Path: guarded, Mounts: true}, {Path: path("K")},
		} {
			if got := shardsFor(c.Token, q); got != 0 {
				t.Errorf("%d holders give their shard for %+v", got, q)
			}
		}
	})
}

func TestHoldersPrepareOnlyOnTheCallersSide(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		holder := c.Nodes[1].Holder
		c.DelayLog(1, 100*time.Millisecond)
		c.Protect("app/pay")
		early := c.Begin("app/pay", create("K", "v"))
		if len(c.Nodes[1].Rep.Partitions.Protected()) > 0 {
			t.Fatal("the holder does not lag")
		}
		if err := early.TryPrepareAt(1); dsv.CodeOf(err) != dsv.CodeProtected {
			t.Errorf("a stage that overtakes its CONFIG: %v", err)
		}
		c.Begin("app", create("W", "v")).PrepareAt(1) // Unlike a group, this waits until the others know the CONFIG.
		acks, err := holder.PrepareGroup(ctx, []replica.PrepareRequest{early.PrepareRequest(1), c.Begin("app", create("G", "v")).PrepareRequest(1)})
		if err != nil || acks[0] != nil || acks[1] == nil {
			t.Errorf("a group: %v, %v", acks, err)
		}

		limits := &metapb.Op{Kind: metapb.OpKind_SET_LIMITS, Options: &metapb.OpOptions{Metadata: &metapb.MetadataChange{TtlS: new(uint32(1))}}}
		mount := &metapb.Op{Kind: metapb.OpKind_SET_MOUNT, Options: &metapb.OpOptions{Mount: &metapb.Mount{Path: "app/pay", Version: 2, Revision: 1}}}
		moveTo := func(ns string) *metapb.Op {
			return &metapb.Op{Kind: metapb.OpKind_PURGE, Key: "K", Options: &metapb.OpOptions{MovedTo: &metapb.Copy{Namespace: ns, Key: "K"}}}
		}
		for _, row := range []struct {
			what, ns           string
			op                 *metapb.Op // in place of a create
			ordinary, endToEnd dsv.Code
		}{
			{"a value below", "app/pay/eu", nil, dsv.CodeProtected, ""},
			{"a value beside", "app/payroll", nil, "", dsv.CodeUnprotected},
			{"a purge", "app/pay", &metapb.Op{Kind: metapb.OpKind_PURGE, Key: "K"}, dsv.CodeProtected, ""},
			{"a move in", "app", moveTo("app/pay"), dsv.CodeProtected, ""},
			{"a move out", "app/pay", moveTo("app"), dsv.CodeProtected, dsv.CodeUnprotected},
			{"limits above", "app", limits, dsv.CodeProtected, ""},
			{"limits beside", "other", limits, "", ""},
			{"a mount", "app", mount, dsv.CodeProtected, ""},
		} {
			for endToEnd, want := range map[bool]dsv.Code{false: row.ordinary, true: row.endToEnd} {
				q := c.Begin(row.ns, create("K", "v")).PrepareRequest(1)
				q.EndToEnd = endToEnd
				if row.op != nil {
					q.Msg.Ops[0] = row.op
					encoded, _ := proto.Marshal(q.Msg)
					q.Prepare = meta.DecodePrepare(encoded)
				}
				if _, err := holder.Prepare(ctx, q); dsv.CodeOf(err) != want {
					t.Errorf("%s, end-to-end %v: %v, want %q", row.what, endToEnd, err, want)
				}
			}
		}
	})
}

func TestAGatewayRefusesAnEndToEndTokenInAnySpelling(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		token, id := c.GrantEndToEnd("pay", auth.Read, "")
		n.Applied(commitlog.Control, c.AppendBarrier(commitlog.Control))
		chain, secret, err := c.Signer(token).Child("", auth.Link{ExpiresMicros: time.Now().Add(time.Hour).UnixMicro()})
		c.Must(err)
		for _, text := range [][]byte{token.Reveal(), chain.EndToEndText(secret).Reveal()} {
			for _, sent := range [][]byte{text, text[len(dsv.EndToEndPrefix):]} {
				if _, err := n.Gateway.Auth.Authenticate(ctx, dsv.SecretOf(sent)); err == nil || !strings.Contains(err.Error(), "revoke it") {
					t.Errorf("%.10s…: %v", sent, err)
				}
			}
		}
		c.RevokeToken(id)
		n.Applied(commitlog.Control, c.AppendBarrier(commitlog.Control))
		if why := n.Gateway.Auth.ExplainRefusal(token); !strings.Contains(why, "revoked") {
			t.Errorf("after its revocation: %s", why)
		}
	})
}
