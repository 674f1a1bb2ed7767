package badger

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv/internal/store"
)

// BenchmarkCommit commits three small rows, as staging a shard does, with and
// without a wait for the disk. Run it on a real disk:
//
//	TMPDIR=/some/disk go test -run xxx -bench Commit ./internal/store/badger
func BenchmarkCommit(b *testing.B) {
	for name, commit := range map[string]func(store.Txn) error{"sync": store.Txn.Commit, "no-sync": store.Txn.CommitNoSync} {
		for _, workers := range []int{1, 64} {
			b.Run(fmt.Sprintf("%s/%d", name, workers), func(b *testing.B) {
				s := openTest(b, b.TempDir(), Options{})
				defer s.Close()
				b.ReportAllocs()
				var next atomic.Int64
				var wg sync.WaitGroup
				b.ResetTimer()
				for range workers {
					wg.Go(func() {
						for i := next.Add(1); i <= int64(b.N); i = next.Add(1) {
							tx := begin(b, s, store.ReadWrite)
							must(b, tx.Put(fmt.Appendf(nil, "rs:%016x", i), make([]byte, 180)))
							must(b, tx.Put(fmt.Appendf(nil, "rt:%016x", i), make([]byte, 60)))
							must(b, tx.Put(fmt.Appendf(nil, "rp:team/app:KEY_%d:%016x", i%1000, i), nil))
							must(b, commit(tx))
						}
					})
				}
				wg.Wait()
				b.StopTimer()
			})
		}
	}
}

// BenchmarkGet reads four rows in one transaction, as one read of a secret does.
func BenchmarkGet(b *testing.B) {
	const rows = 100_000
	dir := b.TempDir()
	s := openTest(b, dir, Options{})
	for i := 0; i < rows; {
		tx := begin(b, s, store.ReadWrite)
		for range 5000 {
			must(b, tx.Put(fmt.Appendf(nil, "k:%08d", i), make([]byte, 200)))
			i++
		}
		must(b, tx.CommitNoSync())
	}
	must(b, s.Close()) // into tables
	for name, among := range map[string]int{"cached": 1000, "from tables": rows} {
		b.Run(name, func(b *testing.B) {
			s := openTest(b, dir, Options{})
			defer s.Close()
			b.ReportAllocs()
			key, n := make([]byte, 0, 16), 0
			for b.Loop() {
				tx := begin(b, s, store.ReadOnly)
				for range 4 {
					n = (n + 7919) % among
					key = fmt.Appendf(key[:0], "k:%08d", n)
					if _, err := tx.Get(key); err != nil {
						b.Fatal(err)
					}
				}
				must(b, tx.Abort())
			}
		})
	}
}
