package rebuild

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

func newApart(t *testing.T) *apart { return newApartWith(t, core.Options{}) }

func newApartWith(t *testing.T, opt core.Options) *apart {
	a := &apart{Cluster: core.New(t, opt), said: new(strings.Builder)}
	a.tool = &rebuild{dir: &setup.Directory{Out: a.said, Dir: t.TempDir(), Topology: setup.Topology{Log: config.LogConfig{Partitions: 1}, Quorum: dsv.Quorum{N: 5, K: 3, W: 4}}}}
	a.tool.dir.Topology.Cluster.ID = a.Config().ClusterID
	return a
}

func (a *apart) snap(i int) {
	a.rows[i] = rowsOf(a.Nodes[i])
}

// stopAll stops the nodes and returns what their real stores report.
func (a *apart) stopAll() (nodes []*reported) {
	for _, n := range a.Nodes {
		n.Stop()
	}
	for i := range a.Nodes {
		a.HealLog(i)
	}
	return a.reports()
}

func (a *apart) reports() (nodes []*reported) {
	for _, n := range a.Nodes {
		s := &recovery.Source{Store: n.Store, ClusterID: a.Config().ClusterID, Partitions: 1, Host: core.Follows(false)}
		rep, err := s.Report()
		nodes = append(nodes, &reported{Client: recovery.Client{ID: n.ID}, Report: rep, err: err, source: s})
	}
	return nodes
}

// rebuild makes a new log from these reports, and starts the nodes.
func (a *apart) rebuild(nodes []*reported) {
	a.makeLog(nodes, 0)
	for _, n := range a.Nodes {
		n.Start()
	}
	time.Sleep(30 * time.Second)
}

func (a *apart) read(i int, p dsv.Path) string {
	n := a.Nodes[i]
	f, err := n.Gateway.Secrets.Get(a.T.Context(), n.Session(), p, dsv.ReadOptions{})
	if err != nil {
		return "error: " + err.Error()
	}
	return string(f.Value.Reveal())
}

// lateSource refuses the first requests for its state.
type lateSource struct {
	*recovery.Source
	refuse int
}

func (c *lateSource) Rows(ctx context.Context, what string, p dsv.Partition, each func(*metapb.Chunk) error) error {
	if what == recovery.Snapshot && p == 0 && c.refuse > 0 {
		c.refuse--
		return errors.New("connection reset by peer")
	}
	return c.Source.Rows(ctx, what, p, each)
}

// n1 and n2 have not read the last, acknowledged write; n3 and n4 have. n5 forks before it and hangs up twice.
func TestALiarHidesFromTheComparison(t *testing.T) {
	long.Only(t)
	for _, refuse := range []int{0, 1, 2} {
		synctest.Test(t, func(t *testing.T) {
			a, k := newApart(t), core.Path("app", "PASSWORD")
			_, err := a.Nodes[2].Put(k, "leaked")
			a.Must(err)
			time.Sleep(2 * time.Second)
			a.snap(4)
			a.CutLog(0)
			a.CutLog(1)
			_, err = a.Nodes[2].Put(k, "rotated")
			a.Must(err)
			time.Sleep(200 * time.Millisecond)
			nodes := a.stopAll()
			nodes[4] = a.node(4, a.barriers(50, time.Now()))
			nodes[4].source = &lateSource{nodes[4].source.(*recovery.Source), refuse}
			if got := a.taken(nodes, true); !strings.Contains(got, "--trust") {
				t.Errorf("it hangs up %d times: the tool takes %s", refuse, got)
			}
			a.tool.trust = []string{"n3"}
			a.rebuild(nodes)
			if got := a.read(2, k); got != "rotated" {
				t.Errorf("it hangs up %d times: n3 reads %q; the tool said:\n%s", refuse, got, a.said)
			}
		})
	}
}

// n4 and n5 write junk to the control topic while the log goes, so the three honest nodes stop at three offsets with
// the same tokens.
func TestTwoLiarsMakeNoToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, k := newApart(t), core.Path("app", "K")
		_, err := a.Nodes[0].Put(k, "crown jewel")
		a.Must(err)
		time.Sleep(2 * time.Second)
		for i := range 3 {
			a.AppendBarrier(commitlog.Control) // needs the log key only
			time.Sleep(200 * time.Millisecond)
			a.CutLog(i)
		}
		a.stopAll()
		tok := auth.NewToken()
		s, err := auth.Issue(tok, auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: auth.AllVerbs.Names()})
		a.Must(err)
		for _, n := range a.Nodes[3:] {
			a.edit(func(tx store.Txn) error {
				old, _ := tx.Get([]byte("rq"))
				h := sha256.Sum256(append([]byte("t"), s.Value...))
				subtle.XORBytes(h[:], h[:], old)
				return errors.Join(tx.Put([]byte("rq"), h[:]), tx.Put([]byte("d"+auth.TokenType+":"+tok.ID), s.Value))
			})(n.Store)
		}
		if got := a.taken(a.reports(), true); !strings.Contains(got, "different states of the settings") {
			t.Errorf("it takes %s; it says:\n%s", got, a.said)
		}
	})
}

// n5 appends CHUNK records of 256 KiB. They are not void, and in no tail. Then it claims the snapshot of the node that
// is most behind.
func TestALiarBreaksTheTails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApart(t)
		big := &metapb.Record{Version: 1, Body: &metapb.Record_Chunk{Chunk: &metapb.Chunk{Rows: []*metapb.Row{{Key: []byte("x"), Value: make([]byte, 256<<10)}}}}}
		for i := range 4 {
			_, err := a.Nodes[0].Put(core.Path("app", fmt.Sprint("K", i+1)), "v")
			a.Must(err)
			a.Append(0, big)
			time.Sleep(time.Second)
			a.snap(i)
			if i == 0 {
				a.snap(4)
			}
		}
		nodes := a.honest(0, 1, 2, 3, 4)
		if got := a.taken(nodes, true); !strings.Contains(got, "--trust") {
			t.Errorf("takes %s unasked; it says:\n%s", got, a.said)
		}
		a.tool.trust = []string{"n4"}
		if got := a.taken(nodes, true); got != "n4" {
			t.Errorf("takes %s; it says:\n%s", got, a.said)
		}
	})
}

// The forged backup has all version rows of the true one, a head that says offset 0, and one secret's row changed.
func TestAFalseBackupClaimsToBeOld(t *testing.T) {
	long.Only(t)
	for _, how := range []string{"control: true head", "roll back", "delete"} {
		synctest.Test(t, func(t *testing.T) {
			a, k := newApart(t), core.Path("app", "PASSWORD")
			for _, v := range []string{"leaked", "rotated"} {
				_, err := a.Nodes[0].Put(k, v)
				a.Must(err)
			}
			time.Sleep(time.Minute) // nothing changes between the backups
			a.stopAll()
			a.edit(func(tx store.Txn) error {
				key, row := append(meta.Prefix(0), "sapp\x00PASSWORD"...), new(metapb.SecretRow)
				b, _ := tx.Get(key)
				a.Must(proto.Unmarshal(b, row))
				row.LastVersion, row.ChangedOffset = 1, 0
				b, _ = proto.Marshal(row)
				a.Must(tx.Put(key, b))
				if how == "delete" {
					_, _ = tx.Delete(key)
				}
				hk, head, sum := append(meta.Prefix(0), 'h'), new(metapb.HeadRow), new(big.Int)
				b, _ = tx.Get(hk)
				a.Must(proto.Unmarshal(b, head))
				if head.Offset--; !strings.HasPrefix(how, "control") {
					head.Offset = 0
				}
				a.Must(store.Scan(tx, meta.Prefix(0), func(r store.Row) error {
					if string(r.Key) != string(hk) {
						h := sha256.Sum256(slices.Concat(binary.BigEndian.AppendUint16(nil, uint16(len(r.Key))), r.Key, r.Value))
						slices.Reverse(h[:])
						sum.Add(sum, new(big.Int).SetBytes(h[:]))
					}
					return nil
				}))
				head.Digest = sum.FillBytes(make([]byte, 40))[8:]
				slices.Reverse(head.Digest)
				if strings.HasPrefix(how, "control") {
					head.Offset++
				}
				b, _ = proto.Marshal(head)
				return tx.Put(hk, b)
			})(a.Nodes[1].Store)
			nodes := a.reports()
			nodes[0].err, nodes[4].err, a.tool.restoring = recovery.ErrEmptyNode, recovery.ErrEmptyNode, true
			for _, n := range nodes {
				n.Restored = true
			}
			if got := a.taken(nodes, true); !strings.Contains(got, "--trust") {
				t.Errorf("%s: it takes %s, and says:\n%s", how, got, a.said)
			}
		})
	}
}

// n5 goes on from the newest snapshot with barriers whose times go to and fro: the clock E gains 25 hours.
func TestALiarWindsNoClock(t *testing.T) {
	long.Only(t)
	synctest.Test(t, func(t *testing.T) {
		a, k := newApart(t), core.Path("app", "K")
		put := func() (dsv.Written, error) {
			n := a.Nodes[0]
			return n.Gateway.Secrets.Write(t.Context(), n.Session(), k.NS, dsv.Op{Kind: dsv.OpPut, Key: k.Key, Value: dsv.SecretOf([]byte("first"))}, gateway.Meta{IdempotencyKey: "abcdefghijklmnop"})
		}
		_, err := put()
		a.Must(err)
		_, err = a.Nodes[0].Put(k, "second")
		a.Must(err)
		time.Sleep(2 * time.Second)
		a.snap(4)
		nodes := a.stopAll()
		nodes[4] = a.node(4, func(st store.Store) {
			for j := range 36 {
				a.edit(func(tx store.Txn) error {
					head, _ := meta.ReadHead(tx, 0)
					run, barrier := meta.NewApplier(tx), &metapb.Record{Version: 1, Body: &metapb.Record_Barrier{Barrier: &metapb.Barrier{}}}
					body, _ := meta.Encode(barrier)
					for i := range int64(1000) {
						at := time.Now().UnixMicro() - (1-i%2)*5e6
						_, err := run.Apply(meta.Input{Offset: head.Offset + 1 + i, AppendTime: at, Record: barrier})
						a.Must(err)
						row := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(head.Offset+1+i)), uint64(at))
						a.Must(tx.Put(fmt.Appendf(nil, "ry\x00\x00own %d %d", j, i), append(row, body...)))
					}
					return run.Flush()
				})(st)
			}
		})
		a.rebuild(nodes)
		_, err = put()
		if got := a.read(1, k); got != "second" {
			t.Errorf("a repeated request (%v) took effect again: %q; the tool said:\n%s", err, got, a.said)
		}
	})
}

// Whatever one node reports, the log is rebuilt with all secrets.
func TestFalseReports(t *testing.T) {
	long.Only(t)
	for name, lie := range map[string]func(*reported){
		"unopened": func(n *reported) { n.NotStarted = []int{0, 1, 7, -1} },
		"damaged":  func(n *reported) { n.Damaged, n.ReadToEnd = []int{0, 1}, []int{0, 1} },
		"next":     func(n *reported) { n.Starts[0].Next, n.Starts[1].Next = 1<<63-1, -5 },
		"low":      func(n *reported) { n.Starts[0].Next, n.Generation = 1, 1<<23 },
		"configs":  func(n *reported) { n.Configs = [][]byte{{1}} },
		"restored": func(n *reported) { n.Restored = true },
	} {
		synctest.Test(t, func(t *testing.T) {
			a, k := newApart(t), core.Path("app", "K")
			_, err := a.Nodes[0].Put(k, "v")
			a.Must(err)
			time.Sleep(2 * time.Second)
			nodes := a.stopAll()
			lie(nodes[0])
			a.rebuild(nodes)
			got := a.read(2, k)
			if _, err = a.Nodes[1].Put(k, "w"); err != nil || got != "v" {
				t.Errorf("%s: %v %q\n%s", name, err, got, a.said)
			}
		})
	}
}

// Records around the limit of a tail stop no node that has many to apply at once.
func TestLargeRecordsFitBesideTheTail(t *testing.T) {
	long.Only(t)
	synctest.Test(t, func(t *testing.T) {
		a := newApart(t)
		a.CutLog(0)
		for i := range 80 {
			a.Append(0, &metapb.Record{Version: 1, Body: &metapb.Record_Chunk{Chunk: &metapb.Chunk{Rows: []*metapb.Row{{Key: []byte("x"), Value: make([]byte, 256<<10-i)}}}}})
		}
		a.HealLog(0)
		a.Eventually(time.Minute, func() error { _, err := a.Nodes[0].Put(core.Path("app", "K"), "v"); return err })
	})
}
