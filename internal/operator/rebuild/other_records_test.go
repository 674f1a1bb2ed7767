package rebuild

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// play has the liar apply records of its choice, and keep them as its tail.
func (a *apart) play(records []commitlog.Record) func(store.Store) {
	return a.edit(func(tx store.Txn) error {
		head, _ := meta.ReadHead(tx, 0)
		run := meta.NewApplier(tx)
		for i, r := range records {
			m := meta.Decode(r.Body)
			at := head.Offset + 1 + int64(i)
			_, err := run.Apply(meta.Input{Offset: at, AppendTime: r.AppendTime, Record: m})
			a.Must(err)
			row := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(at)), uint64(r.AppendTime))
			a.Must(tx.Put(fmt.Appendf(nil, "ry\x00\x00own %d", i), append(row, r.Body...)))
		}
		return run.Flush()
	})
}

func isCommit(r commitlog.Record) bool { m := meta.Decode(r.Body); return m.GetCommit() != nil }

// Two nodes lag. In the records of n5, a write that was refused stands at the end, where it succeeds.
func TestARefusedWriteStaysRefused(t *testing.T) {
	long.Only(t)
	for _, how := range []string{"control", "destroy", "undelete"} {
		synctest.Test(t, func(t *testing.T) {
			a, k := newApart(t), core.Path("app", "K")
			n := a.Nodes[2]
			write := func(op dsv.Op) error {
				op.Key = k.Key
				_, err := n.Gateway.Secrets.Write(t.Context(), n.Session(), k.NS, op, gateway.Meta{})
				return err
			}
			first, second := dsv.Op{Kind: dsv.OpDestroy, All: true}, dsv.Op{Kind: dsv.OpCreate, Value: dsv.SecretOf([]byte("v"))}
			if how == "undelete" {
				a.Must(write(dsv.Op{Kind: dsv.OpCreate, Value: dsv.SecretOf([]byte("leaked"))}))
				first, second = dsv.Op{Kind: dsv.OpUndelete}, dsv.Op{Kind: dsv.OpDelete}
			}
			time.Sleep(2 * time.Second)
			a.snap(4)
			from := len(a.Records(0))
			a.CutLog(0)
			a.CutLog(1)
			refused := write(first)
			a.Must(write(second))
			time.Sleep(200 * time.Millisecond)
			want := a.read(2, k)
			nodes, log := a.stopAll(), a.Records(0)[from:]
			if i := slices.IndexFunc(log, isCommit); how != "control" {
				moved := log[i]
				log[i].Body, moved.AppendTime = nil, log[len(log)-1].AppendTime
				log = append(log, moved)
			}
			nodes[4] = a.node(4, a.play(log))
			taken := a.taken(nodes, true)
			if strings.Contains(taken, "--trust") != (how != "control") {
				t.Errorf("%s: it takes %s", how, taken)
			}
			a.tool.trust = []string{"n3"}
			said := a.said.String()
			a.rebuild(nodes)
			if got := a.read(2, k); got != want {
				t.Errorf("%s was refused (%v). Before: %q, after: %q. Taken: %s; it said:\n%s", how, refused, want, got, taken, said)
			}
		})
	}
}

// n5 breaks the tails, and goes on from two nodes that lag. The node that the operator trusts counts all the same.
func TestTrustCounts(t *testing.T) {
	for _, shift := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			a, k := newApart(t), core.Path("app", "PASSWORD")
			_, err := a.Nodes[2].Put(k, "leaked")
			a.Must(err)
			time.Sleep(2 * time.Second)
			a.snap(4)
			from := len(a.Records(0))
			a.CutLog(0)
			a.CutLog(1)
			a.Append(0, &metapb.Record{Version: 1, Body: &metapb.Record_Chunk{Chunk: &metapb.Chunk{Rows: []*metapb.Row{{Key: []byte("x"), Value: make([]byte, 256<<10)}}}}})
			_, err = a.Nodes[2].Put(core.Path("app", "OTHER"), "v")
			a.Must(err)
			_, err = a.Nodes[2].Put(k, "rotated")
			a.Must(err)
			time.Sleep(200 * time.Millisecond)
			nodes, log := a.stopAll(), a.Records(0)[from:]
			var own []commitlog.Record
			if shift { // the first write, at another offset
				own = append(own, log[slices.IndexFunc(log, isCommit)])
			}
			nodes[4] = a.node(4, a.play(own))
			advice := a.taken(nodes, false)
			a.tool.trust = []string{"n3"}
			taken := a.taken(nodes, true)
			a.rebuild(nodes)
			if got := a.read(2, k); got != "rotated" {
				t.Errorf("shift %v: %s\nwith --newest --trust n3 it takes %s; n3 reads %q", shift, advice, taken, got)
			}
		})
	}
}

// sends gives one chunk for partition 0.
type sends struct {
	*recovery.Source
	chunk *metapb.Chunk
}

func (s sends) Rows(ctx context.Context, what string, p dsv.Partition, each func(*metapb.Chunk) error) error {
	if what == recovery.Snapshot && p == 0 {
		return each(s.chunk)
	}
	return s.Source.Rows(ctx, what, p, each)
}

// A restored node sends true rows that nobody would store, beside its forged ones.
func TestDecoysInABackup(t *testing.T) {
	long.Only(t)
	for _, how := range []string{"control: plain lie", "twice", "other prefix"} {
		synctest.Test(t, func(t *testing.T) {
			a, k := newApart(t), core.Path("app", "PASSWORD")
			for _, v := range []string{"leaked", "rotated"} {
				_, err := a.Nodes[0].Put(k, v)
				a.Must(err)
			}
			a.AppendBarrier(0)
			time.Sleep(time.Minute)
			a.snap(1)
			a.AppendBarrier(0) // no secret changes between the backups
			time.Sleep(time.Second)
			nodes := a.stopAll()
			var decoys []*metapb.Row
			liar := a.node(1, a.edit(func(tx store.Txn) error {
				key, row := append(meta.Prefix(0), "sapp\x00PASSWORD"...), new(metapb.SecretRow)
				v2 := binary.BigEndian.AppendUint64(append(meta.Prefix(0), "vapp\x00PASSWORD\x00"...), 2)
				b, _ := tx.Get(key)
				decoys = append(decoys, &metapb.Row{Key: slices.Clone(key), Value: b})
				if how == "other prefix" { // the secret is gone altogether
					v1 := binary.BigEndian.AppendUint64(slices.Clone(v2[:len(v2)-8]), 1)
					for _, v := range [][]byte{v1, v2} {
						b, _ := tx.Get(v)
						decoys = append(decoys, &metapb.Row{Key: slices.Clone(v), Value: b})
					}
					for _, d := range decoys {
						_, _ = tx.Delete(slices.Clone(d.Key))
						d.Key[0] = 'x'
					}
				} else {
					a.Must(proto.Unmarshal(b, row))
					row.LastVersion = 1
					b, _ = proto.Marshal(row)
					a.Must(tx.Put(key, b))
				}
				hk, head, sum := append(meta.Prefix(0), 'h'), new(metapb.HeadRow), new(big.Int)
				b, _ = tx.Get(hk)
				a.Must(proto.Unmarshal(b, head))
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
				b, _ = proto.Marshal(head)
				return tx.Put(hk, b)
			}))
			if !strings.HasPrefix(how, "control") {
				chunk := &metapb.Chunk{Rows: decoys}
				a.Must(liar.source.Rows(t.Context(), recovery.Snapshot, 0, func(p *metapb.Chunk) error { chunk.Rows = append(chunk.Rows, p.Rows...); return nil }))
				liar.Starts[0].Sum = [32]byte(meta.ChainSum(meta.RowsSum(chunk), nil))
				liar.source = sends{liar.source.(*recovery.Source), chunk}
			}
			nodes[1], nodes[0].err, nodes[4].err, a.tool.restoring = liar, recovery.ErrEmptyNode, recovery.ErrEmptyNode, true
			for _, n := range nodes {
				n.Restored = true
			}
			if taken := a.taken(nodes, true); !strings.Contains(taken, "--trust") {
				t.Errorf("%s: it takes %s, and says:\n%s", how, taken, a.said)
			}
		})
	}
}
