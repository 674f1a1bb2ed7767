package gateway_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestTheLogDecidesWhetherASecretIsUnchanged(t *testing.T) {
	bubble(t, core.Options{Level: format.OldestWritable}, func(t *testing.T, c *core.Cluster) {
		n, slow, p := c.Nodes[0], c.Nodes[1], path("K")
		purge := func(since dsv.Position) error {
			op := dsv.Op{Kind: dsv.OpPurge, Key: p.Key, IfUnchangedSince: since.String()}
			_, err := slow.Gateway.Secrets.Write(ctx, slow.Session(), p.NS, op, gateway.Meta{})
			return err
		}
		put(t, n, "K", "v")
		read, err := slow.Gateway.Secrets.Metadata(ctx, slow.Session(), p, dsv.ReadOptions{})
		if err != nil || read.Level != format.OldestWritable {
			t.Fatalf("%+v, %v", read, err)
		}
		c.DelayLog(1, 300*time.Millisecond)
		change := dsv.Op{Kind: dsv.OpSetMetadata, Key: p.Key, Metadata: new(dsv.MetadataChange)}
		written, err := n.Gateway.Secrets.Write(ctx, n.Session(), p.NS, change, gateway.Meta{})
		c.Must(err)
		at := written.Position
		kind(t, "a change that the node has not seen", purge(read.Position), dsv.KindPrecondition)
		kind(t, "a position ahead", purge(dsv.Position{Partition: at.Partition, Offset: at.Offset + 1e6}), dsv.KindPrecondition)
		kind(t, "another partition", purge(dsv.Position{Partition: at.Partition + 1, Offset: at.Offset}), dsv.KindInvalid)
		put(t, n, "OTHER", "v")
		c.Must(purge(at))
	})
}
