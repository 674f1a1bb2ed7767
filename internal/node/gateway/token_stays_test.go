package gateway_test

import (
	"bytes"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Holders learn which token asks, and nothing with which they could be that token.
func TestHoldersNeverSeeAToken(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		var mu sync.Mutex
		seen := map[byte][]byte{}
		for _, n := range c.Nodes[1:] {
			n.OnRequest.Set(func(kind byte, request []byte) {
				mu.Lock()
				defer mu.Unlock()
				seen[kind] = append(seen[kind], request...)
			})
		}
		put(t, c.Nodes[0], "K", "v")
		_, err := get(c.Nodes[0], dsv.ReadOptions{})
		c.Must(err)
		time.Sleep(time.Second)
		token, err := auth.ParseToken(c.Token.Reveal())
		c.Must(err)
		mu.Lock()
		defer mu.Unlock()
		named := 0
		for kind, requests := range seen {
			if bytes.Contains(requests, []byte(token.ID)) {
				named++
			}
			for _, secret := range [][]byte{c.Token.Reveal()[c.Token.Len()-16:], token.Secret.Reveal(), token.Key().Seed()} {
				if bytes.Contains(requests, secret) {
					t.Errorf("requests of kind %d have the token or its key", kind)
				}
			}
		}
		if named < 2 {
			t.Errorf("%d kinds of requests name the token, not both stages and fetches", named)
		}
	})
}

// A list shows what its offset promises, also while the node is between a change and its note of the offset.
func TestAListIsAsNewAsItsPosition(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[4]
		on := slowDown(n)
		put(t, c.Nodes[0], "A", "v")
		time.Sleep(time.Second)
		on.Store(true)
		w := put(t, c.Nodes[0], "K", "v")
		time.Sleep(300 * time.Millisecond)
		page, err := n.Gateway.Secrets.List(t.Context(), n.Session(), path("K").NS, dsv.ListOptions{Consistency: dsv.Local})
		c.Must(err)
		on.Store(false)
		if len(page.Names) != 2 || page.Position.Offset < w.Position.Offset {
			t.Errorf("%d names (the last committed at %v) came with %v", len(page.Names), w.Position, page.Position)
		}
		time.Sleep(time.Second)
	})
}
