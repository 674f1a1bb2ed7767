package repair_test

import (
	"crypto/ed25519"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/envfile"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/gatewayenv"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// These are kinds of requests between nodes.
const (
	kindHelp   = 5
	kindRepair = 6
)

var app = path("K").NS

// reader reads one version of some secrets through a node. Version 0 is the latest.
type reader func(n *core.Node, keys []string, version uint64) error

func oneByOne(read func(*core.Node, dsv.Path, uint64) error) reader {
	return func(n *core.Node, keys []string, version uint64) error {
		for _, key := range keys {
			if err := read(n, path(key), version); err != nil {
				return err
			}
		}
		return nil
	}
}

func readSingle(how dsv.Consistency) reader {
	return oneByOne(func(n *core.Node, p dsv.Path, version uint64) error {
		_, err := n.Gateway.Secrets.Get(ctx, n.Session(), p, dsv.ReadOptions{Version: version, Consistency: how})
		return err
	})
}

func readEntry(n *core.Node, p dsv.Path, version uint64) error {
	_, err := n.Gateway.Secrets.Entry(ctx, n.Session(), p, version)
	return err
}

func readBatch(n *core.Node, keys []string, version uint64) error {
	ops := lists.Map(keys, func(key string) dsv.Op { return dsv.Op{Kind: dsv.OpGet, Key: path(key).Key, Version: version} })
	_, err := n.Gateway.Secrets.Batch(ctx, n.Session(), app, ops, gateway.Meta{})
	return err
}

func readEnv(n *core.Node, keys []string, version uint64) error {
	req := envfile.Request{Namespace: app}
	for _, key := range keys {
		ref := strings.TrimSuffix(fmt.Sprint(key, "@", version), "@0")
		req.Text = fmt.Appendf(req.Text, "%s=secret(%s)\n", key, ref)
	}
	_, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), req)
	return err
}

func readEndToEnd(c *core.Cluster) reader {
	text, _ := c.GrantEndToEnd("end-to-end", auth.Read, "app")
	token, err := auth.ParseToken(text.Reveal())
	c.Must(err)
	signer := c.Signer(token.Text())
	return func(n *core.Node, keys []string, version uint64) error {
		caller := &gateway.EndToEndRequest{Caller: signer.Name(), Key: signer.Key().Public().(ed25519.PublicKey)}
		s, err := n.Gateway.EndToEnd.Authenticate(ctx, caller, nil)
		if err != nil {
			return err
		}
		questions := lists.Map(keys, func(key string) e2e.ReadQuery { return e2e.ReadQuery{Key: key, Version: version, Shard: true} })
		_, err = n.Gateway.EndToEnd.For(s).Read(ctx, e2e.Read{Namespace: app.String(), Queries: questions})
		return err
	}
}

// readCase is one kind of read at one gateway, with secrets that no other case reads.
type readCase struct {
	name    string
	gateway *core.Node
	keys    []string
	read    func(version uint64)
}

// everyRead returns each kind of read at each gateway. Their secrets have two versions. A batch reads the two small
// ones together, and the large one alone.
func everyRead(c *core.Cluster) (cases []readCase) {
	var small, large []string
	for _, kind := range []struct {
		name string
		read reader
	}{
		{"strict", readSingle(dsv.Strict)},
		{"index", readSingle(dsv.Index)},
		{"local", readSingle(dsv.Local)},
		{"vault", oneByOne(readEntry)},
		{"batch", readBatch},
		{"env", readEnv},
		{"e2e", readEndToEnd(c)},
	} {
		for _, n := range c.Nodes {
			if kind.name == "e2e" && n.Rank(app) < 0 { // Such a client asks only holders.
				continue
			}
			name := fmt.Sprint(kind.name, "_at_", n.ID)
			keys := []string{name + "_a", name + "_b", name + "_large"}
			small = append(small, keys[:2]...)
			large = append(large, keys[2])
			cases = append(cases, readCase{name, n, keys, func(version uint64) { c.Must(kind.read(n, keys, version)) }})
		}
	}
	for _, value := range []string{"1", "2"} {
		putAll(c, small, value)
		putAll(c, large, strings.Repeat(value, 13<<10))
	}
	settle(c)
	return cases
}

func putAll(c *core.Cluster, keys []string, value string) {
	ops := lists.Map(keys, func(key string) dsv.Op {
		return dsv.Op{Kind: dsv.OpPut, Key: path(key).Key, Value: dsv.SecretOf([]byte(value))}
	})
	_, err := c.Nodes[0].Gateway.Secrets.Batch(ctx, c.Nodes[0].Session(), app, ops, gateway.Meta{})
	c.Must(err)
}

// loseKnowingly removes the shards of one version of some secrets at node i, and has the node notice it.
func loseKnowingly(c *core.Cluster, i int, keys []string, version uint64) {
	for _, key := range keys {
		lose(c, versionSet(c, key, version), i)
		c.Must(c.Nodes[i].Rep.Repairs.NoteMissing(ctx, state.ShardRef{Path: path(key), Version: version}))
	}
}

// held counts the secrets of which a node has the shard of a version.
func held(c *core.Cluster, n *core.Node, keys []string, version uint64) (count int) {
	n.View(func(tx store.Txn) error {
		count = lists.Count(keys, func(key string) bool { return !state.Absent(tx, state.ShardKey(versionSet(c, key, version))) })
		return nil
	})
	return count
}

// countRequests counts the repair requests that nodes get from others, and delays each.
func countRequests(c *core.Cluster, delay time.Duration) *atomic.Int64 {
	count := new(atomic.Int64)
	for _, n := range c.Nodes {
		n.OnRequest.Set(func(kind byte, _ []byte) {
			if kind == kindRepair {
				count.Add(1)
				time.Sleep(delay)
			}
		})
	}
	return count
}

// Other gateways do not ask a holder that lacks shards, and their reads must repair all the same. One of the six nodes
// is no holder. The repair loop does not run.
func TestEveryLatestReadRepairs(t *testing.T) {
	bubble(t, core.Options{Nodes: 6}, func(t *testing.T, c *core.Cluster) {
		cases := everyRead(c)
		requests := countRequests(c, 0)
		c.ExchangeInfo(1)
		for _, r := range cases {
			r.read(0)
		}
		c.ExchangeInfo(1)
		if n := requests.Load(); n != 0 {
			t.Fatalf("a healthy cluster has sent %d repair requests", n)
		}

		victim := asked(c, 5)[4]
		for _, r := range cases {
			loseKnowingly(c, victim, r.keys, 1)
			loseKnowingly(c, victim, r.keys, 2)
		}
		c.ExchangeInfo(1)
		for _, r := range cases {
			r.read(1)
			_, err := r.gateway.Gateway.Secrets.Head(ctx, r.gateway.Session(), path(r.keys[0]), dsv.ReadOptions{})
			c.Must(err)
		}
		c.ExchangeInfo(1)
		if requests.Load() != 0 || repairCount(c) != 0 {
			t.Fatalf("reads of old versions and of metadata have caused %d requests and %d repairs", requests.Load(), repairCount(c))
		}

		for _, r := range cases {
			before := held(c, c.Nodes[victim], r.keys, 2)
			r.read(0)
			time.Sleep(time.Second / 4)
			if after := held(c, c.Nodes[victim], r.keys, 2); before != 0 || after != len(r.keys) {
				t.Errorf("%s: %d of %d shards before the read, and %d after it", r.name, before, len(r.keys), after)
			}
		}
	})
}

// Nobody knows of these losses before the read, which names the latest version by its number.
func TestEveryLatestReadRepairsWhatItFindsLost(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		for i, r := range everyRead(c) {
			own := i % len(c.Nodes)
			other := (own + 1) % len(c.Nodes)
			for _, key := range r.keys {
				lose(c, versionSet(c, key, 2), own, other)
			}
			r.read(2)
			time.Sleep(time.Second / 4)
			for _, n := range c.Nodes {
				if count := held(c, n, r.keys, 2); count != len(r.keys) {
					t.Errorf("%s: %s has %d of %d shards", r.name, n.ID, count, len(r.keys))
				}
			}
		}
	})
}

// With k = 3 of 7, shards are low from the third loss on.
func TestAReadRepairsOnlyLowShards(t *testing.T) {
	bubble(t, core.Options{Nodes: 7, Quorum: dsv.Quorum{N: 7, K: 3, W: 6}}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		settle(c)
		for i, want := range []int64{0, 0, 3} {
			loseKnowingly(c, i+1, []string{"K"}, 1)
			c.ExchangeInfo(1)
			get(t, c.Nodes[0], "K", "v", 1)
			time.Sleep(time.Second)
			if n := repairCount(c); n != want {
				t.Errorf("%d repairs after %d losses, want %d", n, i+1, want)
			}
		}
	})
}
