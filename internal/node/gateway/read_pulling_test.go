package gateway_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

// strictReads return the newest version of the secret K.
var strictReads = map[string]func(*core.Node) (uint64, error){
	"get": func(n *core.Node) (uint64, error) {
		f, err := get(n, dsv.ReadOptions{})
		return f.Version, err
	},
	"list": func(n *core.Node) (uint64, error) {
		page, err := n.Gateway.Secrets.List(ctx, n.Session(), path("K").NS, dsv.ListOptions{Limit: 1})
		if err != nil {
			return 0, err
		}
		return page.Names[0].Version, nil
	},
	"end-to-end": func(n *core.Node) (uint64, error) {
		s := n.Session()
		s.EndToEnd = new(gateway.EndToEndRequest)
		f, err := n.Gateway.Secrets.Head(ctx, s, path("K"), dsv.ReadOptions{})
		return f.Version, err
	},
}

func TestAReadWaitsForPulledRecords(t *testing.T) {
	for name, read := range strictReads {
		t.Run(name, func(t *testing.T) {
			bubble(t, core.Options{Nodes: 3, Quorum: dsv.Quorum{N: 3, K: 2, W: 3}}, func(t *testing.T, c *core.Cluster) {
				n := c.Nodes[2]
				put(t, n, "K", "v1")
				c.CutLog(2)
				c.ExchangeInfo(5)
				if !n.Rep.Freshness.Pulling(0) {
					t.Fatal("the node does not pull")
				}
				c.Net.Delay(c.Nodes[1].Host, n.Host, func() time.Duration { return 200 * time.Millisecond })
				time.Sleep(2 * time.Second)

				c.Nodes[0].Applied(0, c.Begin("app", update("K", "v2")).PrepareAt(0, 1, 2).Commit())
				if version, err := read(n); err != nil || version != 2 {
					t.Errorf("with a late vote: version %d, %v", version, err)
				}

				h := c.Begin("app", update("K", "v3")).PrepareAt(0, 1, 2)
				time.AfterFunc(100*time.Millisecond, func() { h.Commit() })
				if version, err := read(n); err != nil || version != 3 {
					t.Errorf("with a late COMMIT: version %d, %v", version, err)
				}

				c.Begin("app", update("K", "never")).PrepareAt(0, 1, 2)
				c.Nodes[0].Applied(0, c.Begin("app", update("K", "v4")).PrepareAt(0, 1, 2).Commit())
				began := time.Now()
				_, err := read(n)
				blocked(t, err)
				if took := time.Since(began); took < 500*time.Millisecond || took > 600*time.Millisecond {
					t.Errorf("without a COMMIT it fails after %v, want 500 ms for both waits together", took)
				}
			})
		})
	}
}
