package gateway_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
)

const kindFetchBatch = 14

// storeForBatch stores one large value and then so many small ones, and returns a function that reads and checks them.
func storeForBatch(t *testing.T, c *core.Cluster, small int) (read func(dsv.Consistency) error) {
	n := c.Nodes[0]
	values := []string{strings.Repeat("large", 10_000)}
	for i := range small {
		values = append(values, fmt.Sprint("value ", i))
	}
	var ops []dsv.Op
	var asked []gateway.ReadQuery
	for i, v := range values {
		key := path(fmt.Sprint("K", i)).Key
		ops = append(ops, dsv.Op{Kind: dsv.OpCreate, Key: key, Value: dsv.SecretOf([]byte(v))})
		asked = append(asked, gateway.ReadQuery{Key: key, Value: true})
	}
	_, err := n.Gateway.Secrets.Batch(ctx, n.Session(), path("K").NS, ops, gateway.Meta{})
	c.Must(err)
	time.Sleep(time.Second)
	return func(consistency dsv.Consistency) error {
		answers, err := n.Gateway.Secrets.Read(ctx, n.Session(), path("K").NS, asked, consistency)
		for i, a := range answers {
			if string(a.Value.Reveal()) != values[i] {
				t.Errorf("K%d is %.20q", i, a.Value.Reveal())
			}
		}
		return err
	}
}

func TestABatchSharesMessages(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		read := storeForBatch(t, c, peer.MaxBatch+2)
		var messages atomic.Int32
		for _, n := range c.Nodes {
			n.OnRequest.Set(func(kind byte, _ []byte) {
				if kind == kindFetchBatch {
					messages.Add(1)
				}
			})
		}
		c.Must(read(dsv.Strict))
		if got := messages.Load(); got != 4 {
			t.Errorf("%d messages with a batch, want 4", got)
		}
	})
}

func TestABatchWithFaultyHolders(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		read := storeForBatch(t, c, 4)
		type fault func(shards [][]byte) [][]byte
		with := func(faults ...fault) error {
			for i, change := range faults {
				c.Nodes[1+i].AlterResponse.Set(func(kind byte, b []byte) []byte {
					m := new(wire.FetchResponse)
					if kind != kindFetchBatch || change == nil || wire.Unmarshal(b, m, 0) != nil {
						return b
					}
					m.Batch = change(m.Batch)
					return wire.Marshal(m)
				})
			}
			return read(dsv.Strict)
		}
		replace := func(i int, shard []byte) fault {
			return func(shards [][]byte) [][]byte {
				shards[i] = shard
				return shards
			}
		}
		short := func(shards [][]byte) [][]byte { return shards[1:] }
		long := func(shards [][]byte) [][]byte { return append(shards, shards[0]) }
		rotated := func(shards [][]byte) [][]byte { return append(shards[1:], shards[0]) }
		late := func(shards [][]byte) [][]byte {
			time.Sleep(10 * time.Second)
			return shards
		}
		c.Must(with(replace(0, nil), replace(1, nil), replace(2, []byte("x")), replace(3, []byte("x"))))
		for _, f := range []fault{short, long, rotated, late} {
			c.Must(with(f, f, nil, nil))
			c.Must(with(nil, nil, f, f))
		}
		err := with(replace(2, nil), replace(2, []byte("x")), rotated, nil)
		if e := dsv.AsError(err); err == nil || e.Code != dsv.CodeNotEnoughShards || e.Index != 4 || e.Have != 2 {
			t.Errorf("with two shards of the fourth value: %+v", e)
		}
		time.Sleep(10 * time.Second)
	})
}

func TestNoSingleHolderDelaysABatch(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		read := storeForBatch(t, c, 2)
		for _, slow := range c.Nodes[1:] {
			c.Net.Delay(slow.Host, c.Nodes[0].Host, func() time.Duration { return time.Second })
			began := time.Now()
			c.Must(read(dsv.Strict))
			c.Must(read(dsv.Local))
			if took := time.Since(began); took > 50*time.Millisecond {
				t.Errorf("with a slow %s: %v", slow.ID, took)
			}
			c.Net.Delay(slow.Host, c.Nodes[0].Host, func() time.Duration { return 0 })
			time.Sleep(2 * time.Second)
		}
	})
}
