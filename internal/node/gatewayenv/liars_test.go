package gatewayenv_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gatewayenv"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
)

// hideWrites makes a holder answer reads as if it knew of no write.
func hideWrites(kind byte, b []byte) []byte {
	const fetch = 3
	m := new(wire.FetchResponse)
	if kind != fetch || wire.Unmarshal(b, m, 0) != nil {
		return b
	}
	m.Decided = 0
	m.Staged = nil
	return wire.Marshal(m)
}

// A node has missed a write, and only dishonest holders answer it in time. A file sets the old value again,
// which must not count as stored already.
func TestLiarsLoseNoUpdateOfAFile(t *testing.T) {
	tight := core.Options{Nodes: 4, Quorum: dsv.Quorum{K: 2, N: 4, W: 3}}
	for _, key := range []string{"", "key"} {
		for _, o := range []core.Options{tight, {Nodes: 5}} {
			t.Run(fmt.Sprint(key, o.Nodes), func(t *testing.T) {
				bubble(t, o, func(t *testing.T, c *core.Cluster) {
					n := c.Nodes[2]
					put(t, n, "A", "a")
					put(t, n, "K", "old")
					time.Sleep(time.Second)
					c.DelayLog(2, 300*time.Millisecond)
					for _, far := range c.Nodes[:2] {
						c.Net.Delay(far.Host, n.Host, func() time.Duration { return 400 * time.Millisecond })
					}
					for _, liar := range c.Nodes[3:] {
						liar.AlterResponse.Set(hideWrites)
					}
					put(t, c.Nodes[0], "K", "new")
					q := dsv.EnvRequest{Text: []byte("A=enc('a')\nK=enc('old')\n"), Update: true}
					_, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), request(q, key))
					c.Must(err)
					time.Sleep(5 * time.Second)
					if f, err := get(c.Nodes[0], "K"); string(f.Value.Reveal()) != "old" {
						t.Errorf("the secret is %q, %v", f.Value.Reveal(), err)
					}
				})
			})
		}
	}
}
