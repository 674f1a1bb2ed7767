package meta

import (
	"context"
	"errors"
	"math"
	"testing"

	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

func TestEveryRecordMovesTheClocksVoidOnesToo(t *testing.T) {
	w := bareWorld(t)
	step := func(at, wantT, wantE int64, body any) {
		t.Helper()
		w.now = at
		h := w.do(body).Head
		if h.T != wantT || h.E != wantE || h.Offset != w.off {
			t.Fatalf("at %d: T %d E %d offset %d, want T %d E %d", at, h.T, h.E, h.Offset, wantT, wantE)
		}
		if got := w.head(); got != h {
			t.Fatalf("ReadHead %+v, effects %+v", got, h)
		}
	}
	step(1000, 1000, 0, nil)                          // the first record starts E
	step(1700, 1700, 700, &metapb.Barrier{})          // void: not configured
	step(1500, 1700, 700, &metapb.Config{})           // void: malformed; a step back moves neither
	step(1600, 1700, 800, &metapb.Setting{})          // from the previous append, not from T
	step(1600, 1700, 800, nil)                        // no time passed
	step(-7, 1700, 800, nil)                          // no time at all counts as 0
	step(50, 1700, 850, nil)                          // and goes on from there
	step(50+3*minute, 50+3*minute, 850+5*second, nil) // at most 5 s a record
	h := w.head()
	if h.Void != 8 || h.Configured {
		t.Fatalf("counted %+v", h)
	}
}

func TestClocksSurviveAbsurdAppendTimes(t *testing.T) {
	w := newWorld(t)
	for _, at := range []int64{math.MaxInt64, math.MinInt64, math.MaxInt64, 0, math.MaxInt64 - 1} {
		w.now = at
		w.do(&metapb.Barrier{})
		w.now = at // run would move it on
		for _, kind := range []metapb.OpKind{put, del} {
			id := w.txid()
			w.prepare(id, []*metapb.Op{w.op(kind, "A")})
			if d := w.only(w.do(w.commitOf(id)), id); d.Status.State != TxCommitted {
				t.Fatalf("at %d: %v", at, d.Status)
			}
		}
	}
	if n := w.secret("A").LastVersion; n != 5 {
		t.Fatalf("%d versions", n)
	}
}

func TestOffsetsHaveNoGap(t *testing.T) {
	w := newWorld(t)
	before := w.head()
	for _, off := range []int64{before.Offset, before.Offset + 2, 0, -1, math.MaxInt64, math.MinInt64} {
		tx, err := w.st.Begin(context.Background(), store.ReadWrite)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Apply(tx, Input{Offset: off, Record: record(&metapb.Barrier{})}); !errors.Is(err, ErrGap) {
			t.Fatalf("offset %d after %d: %v", off, before.Offset, err)
		}
		if h := must(ReadHead(tx, 0))(t); h != before {
			t.Fatalf("ErrGap moved the head")
		}
		_ = tx.Abort()
	}
	fresh := bareWorld(t)
	fresh.write(func(tx store.Txn) {
		if _, err := Apply(tx, Input{Offset: 1}); !errors.Is(err, ErrGap) {
			t.Fatalf("first offset 1: %v", err)
		}
		if h := must(ReadHead(tx, 3))(t); h != (Head{Partition: 3, Offset: -1}) {
			t.Fatalf("head before the first record: %+v", h)
		}
	})
}

func TestBarriersAndForeignBodiesDoNothingElse(t *testing.T) {
	w := newWorld(t)
	before := w.dump()
	if eff := w.do(&metapb.Barrier{}); eff.Void != "" || len(w.dump()) != len(before) {
		t.Fatalf("void %q, or it wrote a row", eff.Void)
	}
	w.voided(VoidUnreadable, nil)
	w.voided(VoidKind, &metapb.Setting{Type: "token", Id: "x"})
	w.voided(VoidKind, &metapb.Record{Version: 1})
	w.voided(VoidVersion, &metapb.Record{Version: format.Newest + 1})
}

// However long the log was quiet, and however far the broker's clock jumps: a
// transaction that lives 10 s outlives the one record that comes late.
func TestOneRecordExpiresNoNewTransaction(t *testing.T) {
	for _, jump := range []int64{20 * second, hour, 400 * 24 * hour} {
		w := newWorld(t)
		id := w.begin([]*metapb.Op{w.op(create, "A")})
		w.pass(jump)
		w.do(&metapb.Barrier{})
		w.pass(jump)
		if d := w.only(w.do(w.commitOf(id)), id); d.Status.State != TxCommitted {
			t.Fatalf("COMMIT after %d s: %v", jump/second, d.Status.State)
		}
	}
}

func TestStatusWithoutCommit(t *testing.T) {
	w := newWorld(t)
	id := w.txid()
	w.passE(10 * second)
	if s := w.status(id); s.State != TxNone {
		t.Fatalf("at T0 + 10 s: %v", s.State)
	}
	w.passE(1)
	if s := w.status(id); s.State != TxExpired {
		t.Fatalf("after T0 + 10 s: %v", s.State)
	}
	w.prepare(id, []*metapb.Op{w.op(put, "A")})
	w.voided(VoidLate, w.commitOf(id))
	w.passE(24*hour - 10*second - 1)
	if s := w.status(id); s.State != TxExpired {
		t.Fatalf("at T0 + 24 h: %v", s.State)
	}
	w.passE(1)
	if s := w.status(id); s.State != TxForgotten {
		t.Fatalf("after T0 + 24 h: %v", s.State)
	}
}
