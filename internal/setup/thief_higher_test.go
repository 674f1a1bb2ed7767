package setup

import (
	"crypto/ed25519"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/rescue"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/core"
)

// All nodes have read the replacement, in the data partition: they read the control topic no more.
// The operator makes the log anew, while a log of the replaced key lies there.
func TestNodesThatReadTheReplacementKeepTheirState(t *testing.T) {
	for _, how := range []string{"sound", "damaged"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, ctx := newApartWith(t, core.Options{Disk: true}), t.Context()
				c, k := a.Cluster, core.Path("app", "K")
				_, err := c.Nodes[0].Put(k, "v")
				c.Must(err)
				pub, stolen, _ := ed25519.GenerateKey(nil)
				fresh, _, _ := ed25519.GenerateKey(nil)
				next := c.Config()
				next.Operators = [][]byte{next.Operators[0], pub}
				c.Enforce(next, commitlog.Control, 0)
				old := c.Config()
				if how == "damaged" {
					loseASetting(c)
				}
				next = c.Config()
				next.Operators = [][]byte{next.Operators[0], fresh}
				c.Enforce(next, commitlog.Control, 0)
				time.Sleep(5 * time.Second)
				for _, n := range reportsOf(c) { // what look judges by
					if n.err != nil || uint64(len(n.Configs)) < c.Config().Epoch {
						t.Fatalf("operator replace would name %s: %v", n.ID, n.err)
					}
				}
				chain, _, err := meta.ReadChain(reportsOf(c)[0].Configs, old.ClusterID)
				c.Must(err)

				cfg := c.LogConfig("tool", dsv.NewIncarnation()) // the thief
				cfg.Generation = 5
				c.Must(commitlog.Init(ctx, cfg))
				his, err := commitlog.Open(ctx, cfg)
				c.Must(err)
				defer his.Close()
				piece, fork := &metapb.State{}, old
				fork.Generation = 5
				for range his.Partitions() {
					fork.Places = append(fork.Places, meta.Place{Next: 1, Sum: [32]byte(meta.ChainSum(meta.RowsSum(piece), nil))})
				}
				pb, err := fork.Sign(stolen, old)
				c.Must(err)
				for _, p := range []*metapb.Config{chain[0], chain[1], pb} {
					c.Must(appendConfig(ctx, his, p, his.Partitions()...))
				}
				c.Must(appendSetting(ctx, his, rescue.Filled(fork, stolen)))
				c.Must(rescue.Append(ctx, his, &metapb.Record{Body: &metapb.Record_State{State: piece}}, his.Partitions()...))

				closeCore(c) // log rebuild --close
				l := a.fillLog(reportsOf(c), 0)
				for _, n := range c.Nodes { // watchGenerations
					g, err := rescue.Newer(ctx, c.LogConfig("tool", dsv.NewIncarnation()), n.Rep.Config())
					if g != l.cfg.Generation || err != nil {
						t.Fatalf("%s sees %d, %v", n.ID, g, err)
					}
				}
				for _, n := range c.Nodes {
					n.Stop()
					if n.Store == nil {
						n.Reopen()
					}
				}
				for _, n := range c.Nodes { // Node.generation after errNewLog
					rows := func() (count int) {
						c.Must(replica.View(ctx, n.Store, func(tx store.Txn) error {
							all, _, err := tx.Scan(meta.Prefix(0), store.Page{})
							count = len(all)
							return err
						}))
						return count
					}
					before := rows()
					g, err := rescue.Follow(ctx, n.Store, c.LogConfig("tool", dsv.NewIncarnation()), slog.New(slog.DiscardHandler))
					if g.Number != l.cfg.Generation || err != nil || rows() < before {
						t.Errorf("%s follows log %d (the operator's is %d), err %v, rows of partition 0: %d -> %d", n.ID, g.Number, l.cfg.Generation, err, before, rows())
					}
				}
			})
		})
	}
}
