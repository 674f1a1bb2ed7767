package badger

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	badgerdb "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/dsvault/dsv/internal/store"
)

// optionVariants each differ from the first in one of Badger's options. The second shows the noise.
var optionVariants = []struct {
	name string
	tune func(*badgerdb.Options)
}{
	{"as-is", nil},
	{"as-is-again", nil},
	{"value-log-from-4K", func(o *badgerdb.Options) { o.ValueThreshold = 4 << 10 }},
	{"snappy", func(o *badgerdb.Options) { o.Compression = options.Snappy }},
	{"zstd", func(o *badgerdb.Options) { o.Compression = options.ZSTD }},
	{"blocks-1K", func(o *badgerdb.Options) { o.BlockSize = 1 << 10 }},
	{"blocks-16K", func(o *badgerdb.Options) { o.BlockSize = 16 << 10 }},
	{"filter-0.1%", func(o *badgerdb.Options) { o.BloomFalsePositive = 0.001 }},
	{"no-filter", func(o *badgerdb.Options) { o.BloomFalsePositive = 0 }},
	{"block-cache-2M", func(o *badgerdb.Options) { o.BlockCacheSize = 2 << 20 }},
	{"block-cache-128M", func(o *badgerdb.Options) { o.BlockCacheSize = 128 << 20 }},
	{"index-cache-1M", func(o *badgerdb.Options) { o.IndexCacheSize = 1 << 20 }},
}

// secretRows writes and reads rows of the sizes and key orders that a node has for its secrets.
type secretRows struct {
	b       *testing.B
	s       *Store
	secrets int
}

// keysOfSecret returns the keys of a secret's own row, its version and its shard.
func keysOfSecret(n int) [][]byte {
	return [][]byte{
		fmt.Appendf(nil, "ms/app%d/KEY%d", n%100, n),
		fmt.Appendf(nil, "mv/app%d/KEY%d/00000001", n%100, n),
		fmt.Appendf(nil, "s%030d", n),
	}
}

// add writes secrets in one transaction. Their bytes are random, as digests and shards are.
func (r *secretRows) add(count, shardSize int) {
	noise := newRandomStream()
	tx, err := r.s.Begin(r.b.Context(), store.ReadWrite)
	r.must(err)
	for range count {
		for i, key := range keysOfSecret(r.secrets) {
			value := make([]byte, []int{24, 280, shardSize}[i])
			_, _ = noise.Read(value)
			r.must(tx.Put(key, value))
		}
		r.secrets++
	}
	r.must(tx.Commit())
}

// readCold reads the rows of a random secret, past the cache of rows.
func (r *secretRows) readCold() {
	tx, err := r.s.Begin(r.b.Context(), store.ReadOnly)
	r.must(err)
	for _, key := range keysOfSecret(rand.IntN(r.secrets)) {
		if value, err := tx.(*txn).load(key); err != nil || len(value) == 0 {
			r.b.Fatalf("%s is missing: %v", key, err)
		}
	}
	r.must(tx.Abort())
}

func (r *secretRows) must(err error) {
	if err != nil {
		r.b.Fatal(err)
	}
}

func processorTime() time.Duration {
	var use syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &use) // It fails only for wrong arguments.
	return time.Duration(use.Utime.Nano() + use.Stime.Nano())
}

// awaitCompactions returns after a second with hardly any work, which is how often an idle compactor looks for some.
func awaitCompactions() {
	for before := time.Duration(0); processorTime()-before > 50*time.Millisecond; time.Sleep(time.Second) {
		before = processorTime()
	}
}

// BenchmarkOptions reports the processor time of each variant: for a secret of 64 KiB with its compactions, and for
// a read among 300,000 small secrets. Run it with -benchtime 1x.
func BenchmarkOptions(b *testing.B) {
	open := func(b *testing.B, tune func(*badgerdb.Options)) *secretRows {
		r := &secretRows{b: b, s: openTest(b, b.TempDir(), Options{FreeFloor: 512 << 20, tune: tune})}
		b.Cleanup(func() { r.must(r.s.Close()) })
		return r
	}
	report := func(b *testing.B, since time.Duration, secrets int) {
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(float64((processorTime()-since).Microseconds())/float64(secrets), "CPU-µs/secret")
	}
	for _, variant := range optionVariants {
		b.Run("large/"+variant.name, func(b *testing.B) {
			r := open(b, variant.tune)
			began := processorTime()
			for range 1500 * b.N {
				r.add(4, 32<<10)
			}
			awaitCompactions()
			report(b, began, r.secrets)
		})
		b.Run("cold/"+variant.name, func(b *testing.B) {
			r := open(b, variant.tune)
			for range 300 {
				r.add(1000, 250)
			}
			awaitCompactions()
			began := processorTime()
			reads := 20_000 * b.N
			for range reads {
				r.readCold()
			}
			report(b, began, reads)
		})
	}
}
