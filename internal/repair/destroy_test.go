package repair_test

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A hostile gateway names no last version in a destroy. With the signatures for that, it could wait until the token is
// revoked and the secret has a new value, and destroy that one too.
func TestADestroyMustNameTheLastVersion(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[1], "K", "old")
		prepare := func(unbounded bool) error {
			_, err := c.Nodes[1].Holder.Prepare(ctx, c.Begin("app", core.Op{Kind: metapb.OpKind_DESTROY, Key: "K", All: true, Unbounded: unbounded}).PrepareRequest(1))
			return err
		}
		c.Must(prepare(false))
		if err := prepare(true); dsv.KindOf(err) != dsv.KindInvalid {
			t.Errorf("the holder says %v", err)
		}
	})
}
