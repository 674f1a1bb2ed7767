package txn_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/tests/kit/core"
)

// keyed is a PUT whose idempotency key is the secret's name.
func keyed(c *core.Cluster, key string) *txn.Request {
	req := request(c, key, "v")
	req.IdempotencyKey = key
	return req
}

// abandon prepares a write at three holders, calls meanwhile, cancels the write, and lets it reach the other two.
func abandon(c *core.Cluster, key string, meanwhile func()) dsv.TxID {
	c.Cut(0, 3)
	c.Cut(0, 4)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _, _ = c.Nodes[0].Runner.Run(ctx, keyed(c, key)) })
	tx := seeTx(c, 1, key)
	meanwhile()
	cancel()
	synctest.Wait()
	c.Heal(0, 3)
	c.Heal(0, 4)
	wg.Wait()
	return tx
}

func TestOnlyADuplicateOutlastsItsCaller(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		warm(t, c, 0, 1)
		loser := abandon(c, "HEDGED", func() {
			_, err := run(c.Nodes[1], time.Second, keyed(c, "HEDGED"))
			c.Must(err)
		})
		time.Sleep(100 * time.Millisecond)
		for i, n := range c.Nodes {
			answer, err := n.Rep.Shards.Fetch(t.Context(), replica.FetchRequest{Path: core.Path("app", "HEDGED")})
			c.Must(err)
			if code := c.StatusOf(i, loser).Code; code != meta.CodeDuplicate || len(answer.Staged) > 0 {
				t.Errorf("%s has the verdict %q and reports %d staged writes", n.ID, code, len(answer.Staged))
			}
		}

		only := abandon(c, "CANCELED", func() {})
		c.WaitSettled(time.Minute)
		if state := c.StatusOf(1, only).State; state != meta.TxExpired {
			t.Errorf("a canceled write is %v, want it expired", state)
		}
	})
}
