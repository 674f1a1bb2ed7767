package repair_test

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A hostile node writes versions of which two holders lack their shards, reads them at the others, and stalls
// the repairs that its reads cause. Those must not fill the links between honest nodes.
func TestRepairsForReadsFillNoLink(t *testing.T) {
	long.Only(t)
	const fetch, help = 3, 5 // kinds of requests
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[1], "A", "v")
		box, _ := c.Grant("box", auth.Read, "box")
		hostile := c.Nodes[0]
		hostile.OnRequest.Set(func(kind byte, request []byte) {
			if kind == help || kind == fetch && bytes.Contains(request, []byte("\x03app")) {
				time.Sleep(5 * time.Second)
			}
		})
		for key, drop := range map[string][]int{"X": {1, 2}, "Y": {3, 4}} {
			h := c.BeginAs(hostile.ID, "box", core.Op{Kind: metapb.OpKind_CREATE, Key: key, Value: "z"}).PrepareAt(0, 1, 2, 3, 4)
			c.Must(h.Abort(drop[0]))
			c.Must(h.Abort(drop[1]))
			h.Commit()
		}
		time.Sleep(10 * time.Second)
		attack, stop := context.WithCancel(ctx)
		var wg sync.WaitGroup
		for i, n := range c.Nodes[1:] {
			s, p := n.As(box), core.Path("box", "YYXX"[i:i+1])
			for range 64 {
				wg.Go(func() {
					for ; attack.Err() == nil; time.Sleep(100 * time.Millisecond) {
						_, _ = n.Gateway.Secrets.Get(attack, s, p, dsv.ReadOptions{})
					}
				})
			}
		}
		time.Sleep(3 * time.Second)
		for i := range 12 {
			time.Sleep(173 * time.Millisecond)
			n := c.Nodes[1+i%4]
			if _, err := n.Gateway.Secrets.Get(ctx, n.Session(), path("A"), dsv.ReadOptions{}); err != nil {
				t.Errorf("a read of another namespace at %s: %v", n.ID, err)
			}
		}
		stop()
		wg.Wait()
		time.Sleep(20 * time.Second)
	})
}
