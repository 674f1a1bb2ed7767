package setup

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/rescue"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/core"
)

// A node is off during the replacement. The thief makes no topic: he deletes records of the present log.
func TestANodeThatWasOffTakesNoStateOfATrimmedHistory(t *testing.T) { offMeanwhile(t, false) }

func configsOfNode(c *core.Cluster) (out [][]byte) {
	c.Nodes[0].View(func(tx store.Txn) error {
		all, err := replica.Configs(tx)
		c.Must(err)
		out, err = meta.WriteChain(all)
		return err
	})
	return out
}

func offMeanwhile(t *testing.T, seize bool) {
	synctest.Test(t, func(t *testing.T) {
		a, ctx := newApartWith(t, core.Options{Disk: true}), t.Context()
		c := a.Cluster
		_, err := c.Nodes[0].Put(core.Path("app", "K"), "v")
		c.Must(err)
		pub, stolen, _ := ed25519.GenerateKey(nil)
		fresh, _, _ := ed25519.GenerateKey(nil)
		next := c.Config()
		next.Operators = [][]byte{next.Operators[0], pub}
		c.Enforce(next, commitlog.Control, 0)
		old := c.Config()
		time.Sleep(5 * time.Second)
		off := c.Nodes[4]
		off.Stop()
		next = c.Config()
		next.Operators = [][]byte{next.Operators[0], fresh}
		c.Enforce(next, commitlog.Control, 0)       // the replacement
		c.Enforce(c.Config(), commitlog.Control, 0) // any other CONFIG
		time.Sleep(5 * time.Second)
		chain, _, err := meta.ReadChain(configsOfNode(c), old.ClusterID)
		c.Must(err)
		for _, n := range c.Nodes[:4] {
			if n.Rep.Config().Epoch != 4 {
				t.Fatal("not read")
			}
		}
		his := c.OpenLog("thief", dsv.NewIncarnation())
		defer his.Close()
		mpub, member, _ := ed25519.GenerateKey(nil)
		fork := old
		fork.MemberKeys = [][]byte{mpub, mpub, mpub, mpub, mpub}
		pb, err := fork.Sign(stolen, old)
		c.Must(err)
		end, err := his.EndOffset(ctx, commitlog.Control)
		c.Must(err)
		for _, p := range []*metapb.Config{chain[0], chain[1], pb} {
			c.Must(appendConfig(ctx, his, p, commitlog.Control))
		}
		time.Sleep(3 * time.Second) // the running nodes read on
		c.Must(his.Trim(ctx, commitlog.Control, end))
		c.Must(appendConfig(ctx, his, chain[0], 0)) // void
		end, err = his.EndOffset(ctx, 0)
		c.Must(err)
		piece := &metapb.State{}
		if seize { // he can compute these rows from the log
			mine := c.Config()
			mine.Operators = [][]byte{pub}
			doc, err := mine.Sign(stolen, c.Config())
			c.Must(err)
			c.Nodes[0].View(func(tx store.Txn) error {
				all, _, err := tx.Scan(meta.Prefix(0), store.Page{})
				for _, r := range all {
					conf, head := new(metapb.ConfigRow), new(metapb.HeadRow)
					if proto.Unmarshal(r.Value, conf) == nil && conf.GetClusterId() == old.ClusterID {
						conf.Document = doc.GetDocument()
						r.Value, _ = proto.Marshal(conf)
					} else if h, _ := meta.ReadHead(tx, 0); proto.Unmarshal(r.Value, head) == nil && head.GetOffset() == h.Offset && head.GetConfigured() {
						head.Offset = end
						r.Value, _ = proto.Marshal(head)
					} else if bytes.Contains(r.Key, []byte("app")) {
						continue // the secret
					}
					piece.Rows = append(piece.Rows, &metapb.Row{Key: r.Key, Value: r.Value})
				}
				return err
			})
			var sum [32]byte
			var at *metapb.Row
			head := new(metapb.HeadRow)
			for _, r := range piece.Rows {
				if h := new(metapb.HeadRow); proto.Unmarshal(r.Value, h) == nil && h.GetConfigured() && h.GetOffset() == end {
					at, head = r, h
					continue
				}
				one, carry := sha256.Sum256(append(append([]byte{0, byte(len(r.Key))}, r.Key...), r.Value...)), 0
				for i := range sum {
					carry += int(sum[i]) + int(one[i])
					sum[i], carry = byte(carry), carry>>8
				}
			}
			head.Digest = sum[:]
			at.Value, _ = proto.Marshal(head)
		}
		for _, id := range old.Members[:3] {
			r := meta.NewConfirm(old.ClusterID, 0, id, end, meta.ChainSum(meta.RowsSum(piece), nil), member)
			c.Must(rescue.Append(ctx, his, &metapb.Record{Body: &metapb.Record_Confirm{Confirm: r}}, 0))
		}
		c.Must(rescue.Append(ctx, his, &metapb.Record{Body: &metapb.Record_State{State: piece}}, 0))
		time.Sleep(3 * time.Second) // the running nodes read on
		c.Must(his.Trim(ctx, 0, end))
		time.Sleep(20 * time.Second)
		_, err = c.Nodes[0].Put(core.Path("app", "L"), "w")
		t.Log("a write afterwards:", err)
		for _, n := range c.Nodes[:4] { // watchGenerations
			behind, err := rescue.Behind(ctx, n.Store, c.LogConfig("tool", dsv.NewIncarnation()))
			t.Logf("%s: Sound %v; Behind %v, %v", n.ID, n.Rep.Sound(), behind, err)
		}
		for _, n := range c.Nodes[4:] { // Node.generation after errNewLog
			if n.Store == nil {
				n.Reopen()
			}
			rows := func() (count int) {
				c.Must(replica.View(ctx, n.Store, func(tx store.Txn) error {
					all, _, err := tx.Scan(meta.Prefix(0), store.Page{})
					count = len(all)
					return err
				}))
				return count
			}
			n.Start()
			time.Sleep(10 * time.Second)
			behind, err0 := rescue.Behind(ctx, n.Store, c.LogConfig("tool", dsv.NewIncarnation()))
			t.Log("started: epoch", n.Rep.Config().Epoch, "sound", n.Rep.Sound() == nil, "Behind", behind, err0)
			n.Stop()
			if n.Store == nil {
				n.Reopen()
			}
			before := rows()
			later, _ := commitlog.Generations(ctx, c.LogConfig("tool", dsv.NewIncarnation()))
			t.Log("topics with a higher number:", later)
			_, err := rescue.Follow(ctx, n.Store, c.LogConfig("tool", dsv.NewIncarnation()), slog.New(slog.DiscardHandler))
			t.Log("Follow:", err)
			if rows() < before {
				t.Errorf("%s took the thief's state: err %v, rows of partition 0: %d -> %d", n.ID, err, before, rows())
			}
			if seize {
				rc := n.Config()
				rc.Store, rc.Log = n.Store, c.OpenLog(string(n.ID), dsv.NewIncarnation())
				rep, err := replica.New(rc)
				c.Must(err)
				if now := rep.Config(); now.HasOperator(stolen) {
					t.Errorf("%s: the replaced key is an operator in epoch %d", n.ID, now.Epoch)
				}
				_ = rc.Log.Close()
			}
		}
	})
}
