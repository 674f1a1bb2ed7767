package repair_test

import (
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/core"
)

// The keys from w compromised disks can sign a change of any later secret, until one of these nodes has a new store
// (docs/design/threats-keys.md).
func TestKeysOfCompromisedDisksExpireWithTheirStore(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		compromised := lists.Map(c.Nodes[:4], (*core.Node).Keys)
		destroys := func(key string) bool {
			put(t, c.Nodes[4], key, "v")
			settle(c)
			h := c.Begin("app", core.Op{Kind: metapb.OpKind_DESTROY, Key: key, All: true})
			for i, keys := range compromised {
				h.Ack(i, keys)
			}
			c.Nodes[4].Applied(0, h.Commit())
			v, _ := c.Version(4, path(key), 1)
			return v.Destroyed
		}
		if !destroys("A") {
			t.Fatal("the attack does not work at all")
		}
		c.Nodes[0].Wipe()
		c.Nodes[0].Start()
		c.Nodes[0].Ready()
		time.Sleep(5 * time.Second)
		if destroys("B") {
			t.Error("the key of a replaced store counts")
		}
	})
}

// Any node can seal a log record as another node's process. Only a MARK that a node has signed itself makes it write a
// snapshot into the log.
func TestAMarkUnderAnothersSeal(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		settle(c)
		records := c.ReadLog(0)
		own := records[slices.IndexFunc(records, func(r core.LogRecord) bool { return r.Record.GetCommit() != nil })]
		c.AppendAs(c.OpenLog("thief", own.Incarnation), 0, c.Nodes[1].Mark(0, -1))
		time.Sleep(5 * time.Second)
		for _, r := range c.ReadLog(0) {
			if r.Record.GetChunk() != nil {
				t.Fatal("n1 has written its state for a MARK of n2")
			}
		}
	})
}
