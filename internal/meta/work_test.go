package meta

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

var records = flag.Int("records", 200, "of each kind, in TestWorkDoesNotGrow; make growth has 100,000")

// work is what a record does: rows that it writes, their bytes, and rows that it reads.
type work struct{ rows, bytes, read int }

type reading struct {
	weighed
	read int
}

// Put weighs each number of a row as ten bytes, the most that a varint takes. Offsets and counters get longer as they
// count up, and that is no growth without a bound.
func (t *reading) Put(key, value []byte) error {
	extra := 0
	for rest := value; len(rest) > 0; {
		num, kind, n := protowire.ConsumeField(rest)
		if n < 0 { // the row is no message
			extra = 0
			break
		}
		if kind == protowire.VarintType {
			extra += binary.MaxVarintLen64 - (n - protowire.SizeTag(num))
		}
		rest = rest[n:]
	}
	t.bytes += extra
	return t.weighed.Put(key, value)
}

func (t *reading) Get(key []byte) ([]byte, error) {
	t.read++
	return t.weighed.Get(key)
}

func (t *reading) Scan(prefix []byte, page store.Page) ([]store.Row, bool, error) {
	rows, more, err := t.weighed.Scan(prefix, page)
	t.read += len(rows)
	return rows, more, err
}

// try tells what a record would do. It leaves no trace.
func (w *world) try(body any) work {
	w.t.Helper()
	if c, ok := body.(*metapb.Commit); ok {
		body = signed(w.cfg.ClusterID, c)
	}
	inner := must(w.st.Begin(context.Background(), store.ReadWrite))(w.t)
	defer func() { _ = inner.Abort() }()
	tx := &reading{weighed: weighed{Txn: inner}}
	eff, err := Apply(tx, Input{Partition: w.p, Offset: w.off + 1, AppendTime: w.now, Record: record(body)})
	if err != nil || eff.Void != "" || eff.Decided != nil && eff.Decided.Status.State != TxCommitted {
		w.t.Fatalf("%v, %+v", err, eff)
	}
	return work{tx.rows, tx.bytes, tx.read}
}

// checkpoint applies the records of a whole checkpoint, and shows each to before.
func (w *world) checkpoint(before func(body any)) {
	after := int64(-1)
	w.read(func(tx store.Txn) {
		if row := must(ReadCheckpoint(tx, w.p))(w.t); row != nil {
			after = row.Mark
		}
	})
	bodies := []any{w.mark(after)}
	for _, n := range w.cfg.Members[:3] {
		bodies = append(bodies, NewConfirm(w.cfg.ClusterID, w.p, n, w.off+1, chainOf(chunk("a")), keyOf(string(n))))
	}
	for _, b := range append(bodies, chunk("a")) {
		before(b)
		w.do(b)
	}
}

// What a record writes and reads does not depend on how many of any kind stand before it, also
// where all are about the same secret.
func TestWorkDoesNotGrow(t *testing.T) {
	next := func(w *world) *metapb.Config {
		c := w.cfg
		return must(c.Sign(keyOf("operator-1"), w.cfg))(w.t)
	}
	for name, history := range map[string]func(w *world, i int){
		"put":     func(w *world, _ int) { w.ok(put, "A") },
		"secrets": func(w *world, i int) { w.ok(create, fmt.Sprint("A", i)) },
		"create": func(w *world, _ int) {
			w.ok(del, "A")
			w.ok(create, "A")
		},
		"undelete": func(w *world, i int) {
			if i%(MaxIntervals-1) == 0 {
				w.ok(put, "A")
			}
			w.ok(del, "A")
			w.ok(undelete, "A")
		},
		"destroy": func(w *world, _ int) { w.ok(destroy, "A", named(w.ok(put, "A").Version)) },
		"destroy all": func(w *world, _ int) {
			w.ok(put, "A")
			w.ok(destroy, "A", all)
		},
		"keep": func(w *world, i int) {
			w.run([]*metapb.Op{w.op(keep, "A", keeping(1))}, idem(fmt.Sprint(i)))
		},
		"refused":    func(w *world, _ int) { w.run([]*metapb.Op{w.op(update, "A", ifv(1<<40))}) },
		"void":       func(w *world, _ int) { w.do(nil) },
		"BARRIER":    func(w *world, _ int) { w.do(&metapb.Barrier{}) },
		"JOIN":       func(w *world, i int) { w.do(w.join("n5", uint64(i+2), 105+i%2)) }, // it has not acknowledged
		"checkpoint": func(w *world, _ int) { w.checkpoint(func(any) {}) },
		"CONFIG": func(w *world, _ int) {
			pb := next(w)
			w.cfg = *w.do(pb).Config
		},
	} {
		t.Run(name, func(t *testing.T) {
			var few map[string]work
			for _, n := range []int{10, *records} {
				w := newWorld(t)
				w.quick = true
				w.ok(create, "A")
				for i := range n {
					history(w, i)
				}
				last := w.ok(put, "A").Version
				got := map[string]work{"BARRIER": w.try(&metapb.Barrier{}), "CONFIG": w.try(next(w)), "JOIN": w.try(w.join("n2", 2, 102))}
				w.checkpoint(func(body any) { got[fmt.Sprintf("%T", body)] = w.try(body) })
				commit := func(name string, op *metapb.Op) {
					got[name] = w.try(w.commitOf(w.begin([]*metapb.Op{op}, idem("one more"))))
				}
				commit("update", w.op(update, "A"))
				commit("put", w.op(put, "A"))
				commit("keep", w.op(keep, "A", keeping(last)))
				commit("delete", w.op(del, "A"))
				commit("destroy", w.op(destroy, "A", named(1, last)))
				commit("destroy all", w.op(destroy, "A", all))
				w.ok(del, "A")
				commit("create", w.op(create, "A"))
				commit("undelete", w.op(undelete, "A"))
				for kind, now := range got {
					if was, ok := few[kind]; ok && (now.rows > was.rows || now.read > was.read || now.bytes > was.bytes*21/20) {
						t.Errorf("%s after %d of %s: %+v, after 10 %+v", kind, n, name, now, was)
					}
				}
				few = got
			}
		})
	}
}
