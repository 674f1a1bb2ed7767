package replica_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

// kindOf returns the kind of a row, such as "mv" for versions and "rs" for shards.
func kindOf(key []byte) string {
	if key[0] == 'm' {
		return "m" + string(key[3])
	}
	return string(key[:2])
}

// rowBytes returns the size of a node's rows by their kind.
func rowBytes(n *core.Node) map[string]int {
	bytes := map[string]int{}
	n.View(func(tx store.Txn) error {
		return store.Scan(tx, nil, func(row store.Row) error {
			bytes[kindOf(row.Key)] += len(row.Key) + len(row.Value)
			return nil
		})
	})
	return bytes
}

// The manual has its figures for a year from this test and from the drill soak.
func TestChurnLeavesOnlyHistoryForGood(t *testing.T) {
	const writes = 40
	mayGrow := map[string]int{
		"mv": 400,  // the version, for good
		"mt": 300,  // the outcome, for a day
		"mi": 100,  // its idempotency key, for a day
		"rs": 300,  // the trimmed shard, for an hour
		"rb": 100,  // the note of that shard
		"ry": 1200, // the tail, up to its fixed size
	}
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, p := c.Nodes[0], core.Path("churn/app", "PASSWORD_10")
		_, err := n.Gateway.Secrets.SetLimits(t.Context(), n.Session(), p.NS, dsv.LimitsChange{MaxVersions: new(int64(1))}, gateway.Meta{})
		c.Must(err)
		churn := func(from int) map[string]int {
			for i := from; i < from+writes; i++ {
				text := fmt.Sprintf("%032d", i)
				op := dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf([]byte(text))}
				_, err := n.Gateway.Secrets.Write(t.Context(), n.Session(), p.NS, op, gateway.Meta{IdempotencyKey: text})
				c.Must(err)
			}
			c.WaitSettled(time.Minute)
			return rowBytes(n)
		}
		before := churn(0)
		for kind, after := range churn(writes) {
			growth := (after - before[kind]) / writes
			if growth > mayGrow[kind] {
				t.Errorf("the rows %q grow by %d bytes a write", kind, growth)
			} else if growth > 0 {
				t.Logf("the rows %q grow by %d bytes a write", kind, growth)
			}
		}
	})
}
