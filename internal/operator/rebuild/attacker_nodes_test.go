package rebuild

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/logio"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/faults"
	"github.com/dsvault/dsv/tests/kit/long"
)

// attacked is a cluster with one secret. An attacker has its second key of the operator, its log key, and all rights in
// Kafka.
type attacked struct {
	*apart
	t           *testing.T
	compromised ed25519.PrivateKey
	old         meta.Config      // the last CONFIG that names the compromised key
	chain       []*metapb.Config // all up to old
}

func attack(t *testing.T, f func(*attacked)) {
	synctest.Test(t, func(t *testing.T) {
		r := &attacked{apart: newApartWith(t, core.Options{Disk: true, KeepLog: 10 * time.Second}), t: t}
		_, err := r.Nodes[0].Put(core.Path("app", "K"), "v")
		r.Must(err)
		r.compromised, r.old = r.replaceKey(), r.Config()
		r.chain, _, err = meta.ReadChain(reportsOf(r.Cluster)[0].Configs, r.old.ClusterID)
		r.Must(err)
		f(r)
	})
}

func (r *attacked) replaceKey() ed25519.PrivateKey {
	pub, key, _ := ed25519.GenerateKey(nil)
	next := r.Config()
	next.Operators = [][]byte{next.Operators[0], pub}
	r.ActivateConfig(next, commitlog.Control, 0)
	time.Sleep(5 * time.Second)
	return key
}

func (r *attacked) tool() commitlog.Config { return r.LogConfig("tool", dsv.NewIncarnation()) }

// follow stops a node and has it choose its log, as its next start would. It must not lose rows.
func (r *attacked) follow(n *core.Node) (state.Generation, error) {
	if n.Stop(); n.Store == nil {
		n.Reopen()
	}
	rows := func() (count int) {
		r.Must(store.View(r.t.Context(), n.Store, func(tx store.Txn) (err error) { count, err = tx.Count(meta.Prefix(0)); return err }))
		return count
	}
	before := rows()
	g, err := recovery.Follow(r.t.Context(), n.Store, r.tool(), slog.New(slog.DiscardHandler))
	if rows() < before {
		r.t.Errorf("%s has given up its state for one of log %d: %d rows of %d are left, %v", n.ID, g.Number, rows(), before, err)
	}
	return g, err
}

// replaceBehind replaces the key while a node is off, and starts the node when the log no longer has that record.
func (r *attacked) replaceBehind(n *core.Node) {
	n.Stop()
	r.replaceKey()
	l := r.OpenLog("tool", dsv.NewIncarnation())
	defer l.Close()
	for i, after, begin := 0, r.AppendBarrier(0), int64(0); begin <= after; i++ {
		for range 30 {
			r.AppendBarrier(0)
		}
		time.Sleep(time.Second)
		if begin, _ = faults.FirstOffset(r.t.Context(), l, 0); i > 100 {
			r.t.Fatal("the log is not trimmed")
		}
	}
	_, err := r.follow(n)
	r.Must(err)
	n.Start()
	time.Sleep(30 * time.Second)
	r.ExchangeInfo(15)
}

// higherLog writes a whole log with a higher number and an empty state.
func (r *attacked) higherLog() {
	ctx, cfg := r.t.Context(), r.tool()
	cfg.Generation = 5
	r.Must(commitlog.Init(ctx, cfg))
	forged, err := commitlog.Open(ctx, cfg)
	r.Must(err)
	defer forged.Close()
	chunk, fork := &metapb.Chunk{}, r.old
	fork.Generation = cfg.Generation
	for range forged.Partitions() {
		fork.Starts = append(fork.Starts, meta.LogStart{Next: 1, Sum: [32]byte(meta.ChainSum(meta.RowsSum(chunk), nil))})
	}
	pb, err := fork.Sign(r.compromised, r.old)
	r.Must(err)
	for _, c := range append(r.chain, pb) {
		r.Must(setuptest.AppendConfig(ctx, forged, c, forged.Partitions()...))
	}
	r.Must(logio.AppendSetting(ctx, forged, recovery.FilledSetting(fork, r.compromised, r.tool().Key, false)))
	r.Must(recovery.Append(ctx, forged, &metapb.Record{Body: &metapb.Record_Chunk{Chunk: chunk}}, forged.Partitions()...))
}

// rewrite deletes all records of the present log. In their place it puts a history with members' keys of the attacker,
// and a snapshot that these confirm.
func (r *attacked) rewrite(state func(end int64) *metapb.Chunk) {
	ctx, forged := r.t.Context(), r.OpenLog("thief", dsv.NewIncarnation())
	defer forged.Close()
	instead := func(p dsv.Partition, write func(end int64)) {
		end, err := forged.EndOffset(ctx, p)
		r.Must(err)
		write(end)
		time.Sleep(3 * time.Second) // nodes that reach the log read on
		r.Must(forged.Trim(ctx, p, end))
	}
	pub, member, _ := ed25519.GenerateKey(nil)
	fork := r.old
	fork.MemberKeys = [][]byte{pub, pub, pub, pub, pub}
	pb, err := fork.Sign(r.compromised, r.old)
	r.Must(err)
	instead(commitlog.Control, func(int64) {
		for _, c := range append(r.chain, pb) {
			r.Must(setuptest.AppendConfig(ctx, forged, c, commitlog.Control))
		}
	})
	r.Must(setuptest.AppendConfig(ctx, forged, r.chain[0], 0)) // a void record, so that each node lacks one
	instead(0, func(end int64) {
		chunk := state(end)
		for _, id := range r.old.Members[:3] {
			c := meta.NewConfirm(r.old.ClusterID, 0, id, end, meta.ChainSum(meta.RowsSum(chunk), nil), member)
			r.Must(recovery.Append(ctx, forged, &metapb.Record{Body: &metapb.Record_Confirm{Confirm: c}}, 0))
		}
		r.Must(recovery.Append(ctx, forged, &metapb.Record{Body: &metapb.Record_Chunk{Chunk: chunk}}, 0))
	})
}

func emptySnapshot(int64) *metapb.Chunk { return new(metapb.Chunk) }

// forgedSnapshot is the true snapshot without its secret, and with the attacker as the only operator. These rows can be
// computed from the log.
func (r *attacked) forgedSnapshot(end int64) *metapb.Chunk {
	mine := r.Config()
	mine.Operators = [][]byte{r.compromised.Public().(ed25519.PublicKey)}
	doc, err := mine.Sign(r.compromised, r.Config())
	r.Must(err)
	chunk, digest := new(metapb.Chunk), make([]byte, sha256.Size)
	var head *metapb.HeadRow
	var headRow *metapb.Row
	r.Nodes[0].View(func(tx store.Txn) error {
		h, _ := meta.ReadHead(tx, 0)
		return store.Scan(tx, meta.Prefix(0), func(s store.Row) error {
			row, conf, asHead := &metapb.Row{Key: s.Key, Value: s.Value}, new(metapb.ConfigRow), new(metapb.HeadRow)
			switch {
			case proto.Unmarshal(s.Value, conf) == nil && conf.GetClusterId() == r.old.ClusterID:
				conf.Document = doc.GetDocument()
				row.Value, _ = proto.Marshal(conf)
			case proto.Unmarshal(s.Value, asHead) == nil && asHead.GetOffset() == h.Offset && asHead.GetConfigured():
				head, headRow, chunk.Rows = asHead, row, append(chunk.Rows, row)
				return nil
			case bytes.Contains(s.Key, []byte("app")):
				return nil
			}
			chunk.Rows = append(chunk.Rows, row)
			one, carry := sha256.Sum256(append(append([]byte{0, byte(len(row.Key))}, row.Key...), row.Value...)), 0
			for i := range digest {
				carry += int(digest[i]) + int(one[i])
				digest[i], carry = byte(carry), carry>>8
			}
			return nil
		})
	})
	head.Offset, head.Digest = end, digest
	headRow.Value, _ = proto.Marshal(head)
	return chunk
}

// The ways in which all nodes come to know of a replacement.
var replacements = map[string]func(*attacked){
	"all read it":          func(r *attacked) { r.replaceKey() },
	"not in control":       func(r *attacked) { loseASetting(r.Cluster); r.replaceKey() },
	"in a state":           func(r *attacked) { r.replaceBehind(r.Nodes[4]) },
	"in a state, and only": func(r *attacked) { loseASetting(r.Cluster); r.replaceBehind(r.Nodes[4]) },
}

// The operator rebuilds the log, while a log of the replaced key lies there.
func TestNodesThatKnowOfTheReplacementFollowTheOperator(t *testing.T) {
	long.Only(t)
	for name, replace := range replacements {
		t.Run(name, func(t *testing.T) {
			attack(t, func(r *attacked) {
				replace(r)
				r.higherLog()
				closeCore(r.Cluster)
				want := r.fillLog(reportsOf(r.Cluster), 0).cfg.Generation
				for _, n := range r.Nodes {
					if g, err := recovery.NewestGeneration(r.t.Context(), r.tool(), n.Rep.Partitions.Config()); g != want || err != nil {
						r.t.Errorf("%s sees log %d, not %d: %v", n.ID, g, want, err)
					}
					if g, err := r.follow(n); g.Number != want || err != nil {
						r.t.Errorf("%s follows log %d, not %d: %v", n.ID, g.Number, want, err)
					}
				}
			})
		})
	}
}

// A node that starts has only its rows to go by.
func TestAReplacedKeyGetsNoSnapshot(t *testing.T) {
	long.Only(t)
	for name, replace := range replacements {
		t.Run(name, func(t *testing.T) {
			var rows []*metapb.Chunk
			attacker := recovery.Client{Author: auth.Operator}
			attack(t, func(r *attacked) {
				replace(r)
				rows, attacker.Cluster, attacker.Key = rowsOf(r.Nodes[4]), r.old.ClusterID, r.compromised
			})
			if err := restarted(t, attacker, rows).Client.Rows(t.Context(), recovery.Snapshot, 0, func(*metapb.Chunk) error { return nil }); err == nil || errors.Is(err, recovery.ErrUnproven) {
				t.Errorf("the replaced key is not refused: %v", err)
			}
		})
	}
}

// The control topic has lost records, so only the other partitions have the newest CONFIG. A node that is made from a
// backup must tell of it: else no log could be made of its state.
func TestABackupHasEveryConfig(t *testing.T) {
	var rows []*metapb.Chunk
	as := recovery.Client{Author: auth.Operator}
	attack(t, func(r *attacked) {
		loseASetting(r.Cluster)
		as.Key = r.replaceKey()
		rows, as.Cluster = rowsOf(r.Nodes[0]), r.old.ClusterID
	})
	if n := restarted(t, as, rows); len(n.Configs) != 3 {
		t.Errorf("it tells of %d CONFIGs, not 3: %v", len(n.Configs), n.err)
	}
}

// All nodes have read the replacement, and are cut off while the attacker writes a shorter history.
func TestNoNodeTakesASnapshotOfAShorterHistory(t *testing.T) {
	for _, name := range []string{"empty", "seized"} {
		t.Run(name, func(t *testing.T) {
			attack(t, func(r *attacked) {
				r.replaceKey()
				r.ActivateConfig(r.Config(), commitlog.Control, 0)
				time.Sleep(5 * time.Second)
				for i := range r.Nodes {
					r.CutLog(i)
				}
				r.rewrite(map[string]func(int64) *metapb.Chunk{"empty": emptySnapshot, "seized": r.forgedSnapshot}[name])
				for i := range r.Nodes {
					r.HealLog(i)
				}
				time.Sleep(20 * time.Second)
				for _, n := range r.Nodes {
					_, _ = r.follow(n)
				}
			})
		})
	}
}

func TestANodeThatWasOffTakesNoSnapshotOfATrimmedHistory(t *testing.T) {
	attack(t, func(r *attacked) {
		off := r.Nodes[4]
		off.Stop()
		r.replaceKey()
		r.rewrite(emptySnapshot)
		off.Start()
		time.Sleep(10 * time.Second)
		_, _ = r.follow(off)
	})
}
