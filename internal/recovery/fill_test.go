package recovery_test

import (
	"encoding/binary"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/tests/kit/core"
)

// In the snapshot of n5, a secret has the digests of a value that n5 has made up. It sends the shards as late ones of
// an operation that has none, for which a token that may only undelete is enough.
func TestLateShardsNeedARightToWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		liar, path := c.Nodes[4], core.Path("app", "K")
		token, id := c.Grant("helper", auth.Undelete, "app")
		write(c, "K", "true", c.Nodes...)
		h := c.BeginAs(liar.ID, "app", core.Op{Kind: metapb.OpKind_CREATE, Key: "OTHER"})
		h.PrepareAndCommit() // any earlier write through n5
		time.Sleep(time.Second)
		made := c.BeginAs(liar.ID, "app", core.Op{Kind: metapb.OpKind_CREATE, Key: "K", Value: "made up"})
		st, row := copyOf(c, liar), new(metapb.VersionRow)
		forge(c, st, 0, binary.BigEndian.AppendUint64(fmt.Appendf(meta.Prefix(0), "v%s\x00K\x00", path.NS), 1), row, func() {
			row.ShareSet, row.Digests = made.Set(0).Bytes(), made.Prepare().Msg.GetOps()[0].GetDigests()
		})
		rebuildFrom(c, st, c.Nodes...)
		time.Sleep(time.Second)
		c.ActivateConfig(c.Config()) // only the epoch, for the hand
		late := c.BeginAs(liar.ID, "app", core.Op{Kind: metapb.OpKind_UNDELETE, Key: "K"})
		late.Tx, late.Caller = h.Tx, "token:"+id
		for i, n := range c.Nodes {
			q := late.PrepareRequest(i)
			q.Shards[0] = made.Shard(0, n.Rank(path.NS))
			liar.Peers.Prepare(ctx, n.ID, q, peer.Proof{Signer: c.Signer(token)}, func(*metapb.Ack, error) {})
		}
		time.Sleep(time.Second)
		if f, err := c.Nodes[0].Gateway.Secrets.Get(ctx, c.Nodes[0].Session(), path, dsv.ReadOptions{}); err == nil {
			t.Errorf("n1 reads %q", f.Value.Reveal())
		}
	})
}
