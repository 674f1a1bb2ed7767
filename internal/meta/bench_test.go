package meta

import (
	"context"
	"fmt"
	"testing"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// BenchmarkApply measures one transaction (the COMMIT of one value, n = 5) in the
// memory store: many in one store transaction, as the apply
// loop does, half of them creates, half updates.
func BenchmarkApply(b *testing.B) {
	for _, batch := range []int{1, 16, 256} {
		b.Run(fmt.Sprintf("commits=%d", batch), func(b *testing.B) {
			w := newWorld(b)
			ins := make([]Input, 0, b.N)
			off, e := w.off, w.head().E
			for i := range b.N {
				id := w.txidAt(e + int64(i)*500)
				kind, key := create, fmt.Sprintf("KEY%d", i)
				if i%2 == 1 {
					kind, key = update, fmt.Sprintf("KEY%d", i-1)
				}
				w.prepare(id, []*metapb.Op{w.op(kind, key)})
				off++
				w.pass(500)
				ins = append(ins, Input{Offset: off, AppendTime: w.now, Record: record(w.commitOf(id))})
			}
			b.ReportAllocs()
			b.ResetTimer()
			for len(ins) > 0 {
				n := min(batch, len(ins))
				tx, err := w.st.Begin(context.Background(), store.ReadWrite)
				if err != nil {
					b.Fatal(err)
				}
				for _, in := range ins[:n] {
					if eff, err := Apply(tx, in); err != nil || eff.Void != "" {
						b.Fatal(eff.Void, err)
					}
				}
				if err := tx.Commit(); err != nil {
					b.Fatal(err)
				}
				ins = ins[n:]
			}
			b.StopTimer()
			size := 0
			for k, v := range w.dump() {
				size += len(k) + len(v)
			}
			b.ReportMetric(float64(size)/float64(b.N), "rowB/op")
		})
	}
}

func BenchmarkDecode(b *testing.B) {
	w := newWorld(b)
	body, err := Encode(record(w.commitOf(w.begin([]*metapb.Op{w.op(create, "KEY")}))))
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		if Decode(body) == nil {
			b.Fatal("not a record")
		}
	}
}
