package repair_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A hostile gateway gives a padded size that is one off. The version would read well, and could never be repaired.
func TestAFalsePaddedSizeIsRefused(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		h := c.Begin("app", core.Op{Kind: metapb.OpKind_PUT, Key: "A", Value: "v"})
		q, m := h.PrepareRequest(1), h.Prepare().Msg
		m.Ops[0].PaddedSize++
		b, _ := proto.Marshal(m)
		q.Prepare = meta.DecodePrepare(b)
		if _, err := c.Nodes[1].Holder.Prepare(ctx, q); err == nil || dsv.AsError(err).Field != "padded_size" {
			t.Error(err)
		}
	})
}
