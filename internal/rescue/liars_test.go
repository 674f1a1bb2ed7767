package rescue_test

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/rescue"
	"github.com/dsvault/dsv/internal/wire"
	"github.com/dsvault/dsv/tests/core"
)

// k-1 nodes claim to have read further than they have. With three or four nodes that is one.
func TestLiarsStopNoBackup(t *testing.T) {
	for _, q := range []dsv.Quorum{{K: 2, N: 4, W: 3}, {K: 3, N: 5, W: 4}} {
		for _, liars := range []int{0, q.K - 1} {
			t.Run(fmt.Sprintf("n%d-k%d-liars%d", q.N, q.K, liars), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := core.New(t, core.Options{Nodes: q.N, Quorum: q, Repair: true})
					n := c.Nodes[0]
					write(c, "K", "v", c.Nodes...)
					hear := func(ctx context.Context) {
						var said []*wire.Info
						for i, o := range c.Nodes[1:] {
							info, err := n.Peers.Info(context.Background(), o.ID)
							if c.Must(err); i < liars {
								info.Positions[0].Offset += 1_000_000
							}
							said = append(said, info)
						}
						n.Rep.HeardOf(said)
					}
					for range 30 {
						time.Sleep(time.Second)
						hear(ctx)
					}
					s := rescue.Source{Store: n.Store, Partitions: 1, Follows: func() bool { return true },
						Current:   func(ctx context.Context) bool { hear(ctx); return current(n)(ctx) },
						ClusterID: c.Config().ClusterID, Backup: rescue.Backup{Node: n.ID, Member: n.Config().MemberKey, Key: backupKey, Shares: func() ([]byte, error) { return nil, nil }}}
					var b bytes.Buffer
					c.Must(s.SendBackup(&b))
					if _, err := rescue.NewReader(&b); err != nil {
						t.Error(err)
					}
				})
			})
		}
	}
}
