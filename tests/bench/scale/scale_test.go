// Package scale measures the datastore and the settings cache with many identities. `make bench-datastore` runs it.
package scale

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/access/control/datastore"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/cache"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/servers"
)

var (
	stored = flag.Int("stored", 100_000, "identities in each backend")
	cached = flag.Int("cached", 1_000_000, "identities of 4 KB in memory")
)

// All identities have the key of one token, because deriving a million keys would take longer than all else.
var (
	token     = auth.NewToken()
	publicKey = token.Public()
)

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func idOf(i int) string { return fmt.Sprintf("%016x", i) }

// ordinary returns a token as most are.
func ordinary(i int) *metapb.Token {
	return &metapb.Token{
		Id:        idOf(i),
		Key:       publicKey[:],
		Name:      fmt.Sprint("agent-", i),
		Prefixes:  []string{"shop"},
		Verbs:     []string{"read"},
		CreatedUs: int64(i + 1),
		CreatedBy: auth.Operator,
	}
}

// large returns a token whose row has about 4,000 bytes. The prefix that grants the access comes last.
func large(i int) *metapb.Token {
	t := ordinary(i)
	for p := range 16 {
		prefix := fmt.Sprintf("%s/%015d%s", t.Id, p, strings.Repeat("/"+strings.Repeat("x", 51), 4))
		t.Prefixes = slices.Insert(t.Prefixes, 0, prefix)
	}
	return t
}

// fill stores tokens with their digest. Without indexed, it leaves their index rows out.
func fill(b *testing.B, st store.Store, count int, tokenOf func(int) *metapb.Token, indexed bool) {
	write := func(f func(store.Txn) error) {
		must(b, store.Transact(b.Context(), st, store.ReadWrite, store.Txn.CommitNoSync, f))
	}
	write(func(tx store.Txn) error { return control.NewConfigApplier(tx).Flush() })
	batch := 250
	if indexed {
		batch = 2000 // These tokens are small.
	}
	for first := 0; first < count; first += batch {
		write(func(tx store.Txn) error {
			var rows [][]byte
			for i := first; i < min(first+batch, count); i++ {
				t := tokenOf(i)
				row, err := control.Tokens().Encode(t)
				must(b, err)
				rows = append(rows, row)
				if indexed {
					must(b, control.Tokens().Put(emptyTxn{tx}, t))
				} else {
					must(b, tx.Put(control.Tokens().Key(t.Id), row))
				}
			}
			return core.ForgeSettingsDigest(tx, 't', rows...)
		})
	}
}

// emptyTxn saves fill a round trip for each token, which it knows to be new.
type emptyTxn struct{ store.Txn }

func (emptyTxn) Get([]byte) ([]byte, error) { return nil, store.ErrNotFound }

// authorize measures how fast random identities are authenticated and allowed to read a secret.
func authorize(b *testing.B, identities int, authenticate func(*auth.Signer) (*auth.Caller, error)) {
	path, err := dsv.ParsePath("shop/prod", "KEY")
	must(b, err)
	var mu sync.Mutex
	var latencies []time.Duration
	b.RunParallel(func(pb *testing.PB) {
		signer := auth.NewSigner("bench", token)
		var own []time.Duration
		for pb.Next() {
			signer.ID = idOf(rand.IntN(identities))
			began := time.Now()
			caller, err := authenticate(signer)
			if err := errors.Join(err, caller.Allow(auth.Read, path.NS, path.Key)); err != nil {
				b.Error(err)
				return
			}
			own = append(own, time.Since(began))
		}
		mu.Lock()
		defer mu.Unlock()
		latencies = append(latencies, own...)
	})
	b.StopTimer()
	if b.Failed() {
		return
	}
	slices.Sort(latencies)
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "queries/s")
	b.ReportMetric(float64(latencies[len(latencies)*99/100].Microseconds()), "p99-µs")
}

// authenticateUncached reads one token in a transaction of its own.
func authenticateUncached(ctx context.Context, st store.Store, signer *auth.Signer) (*auth.Caller, error) {
	var row *metapb.Token
	err := store.View(ctx, st, func(tx store.Txn) (err error) {
		row, err = control.Tokens().Get(tx, signer.ID)
		return err
	})
	if err != nil {
		return nil, err
	}
	grant, err := auth.FromProto(row)
	if err != nil {
		return nil, err
	}
	return auth.NewTokenSet(1, []auth.Grant{grant}).Authenticate(signer, time.Now().UnixMicro())
}

func BenchmarkStored(b *testing.B) {
	for _, driver := range servers.Drivers {
		b.Run(driver, func(b *testing.B) {
			st := servers.Open(b, driver)
			fill(b, st, *stored, ordinary, true)
			b.Run("reload", func(b *testing.B) { reload(b, st) })
			for _, callers := range []int{32, 256} {
				b.Run(fmt.Sprint("authorize-", callers), func(b *testing.B) {
					b.SetParallelism(max(callers/runtime.GOMAXPROCS(0), 1))
					authorize(b, *stored, func(s *auth.Signer) (*auth.Caller, error) { return authenticateUncached(b.Context(), st, s) })
				})
			}
			name := datastore.Condition{Field: "name", Op: datastore.Equal, Values: []string{"agent-7"}}
			created := datastore.Condition{Field: "created", Op: datastore.Between, From: 1, To: 1000}
			b.Run("find-name", func(b *testing.B) { find(b, st, name, false, 1) })
			b.Run("count-range", func(b *testing.B) { find(b, st, created, false, min(1000, *stored)) })
			b.Run("count-range-unindexed", func(b *testing.B) { find(b, st, created, true, min(1000, *stored)) })
		})
	}
}

func find(b *testing.B, st store.Store, c datastore.Condition, unindexed bool, want int) {
	q := datastore.Query{Where: []datastore.Condition{c}, Limit: 1, Count: true, Unindexed: unindexed}
	for b.Loop() {
		must(b, store.View(b.Context(), st, func(tx store.Txn) error {
			got, err := control.Tokens().Find(tx, q)
			if err == nil && got.Total != want {
				return fmt.Errorf("found %d tokens, want %d", got.Total, want)
			}
			return err
		}))
	}
}

// reload reports the time of the load at a start, and that of a reload with its check of the indexes.
func reload(b *testing.B, st store.Store) {
	began := time.Now()
	c, err := cache.Open(b.Context(), cache.Config{Store: st, MinInterval: time.Hour})
	must(b, err)
	load := time.Since(began)
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(b.Context()) })
	b.Cleanup(running.Wait)
	for b.Loop() {
		report, err := c.Verify(b.Context(), 0)
		if err != nil || report.Settings != *stored || report.Differences != 0 {
			b.Fatalf("%+v, %v", report, err)
		}
	}
	b.ReportMetric(0, "ns/op") // It would include the rests between reloads.
	b.ReportMetric(load.Seconds(), "load-s")
	b.ReportMetric(c.Stats().Took.Seconds(), "reload-s")
}

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // The first one only ages the pools.
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

func BenchmarkCached(b *testing.B) {
	st := servers.Open(b, "badger")
	fill(b, st, *cached, large, false)
	began := time.Now()
	c, err := cache.Open(b.Context(), cache.Config{Store: st})
	must(b, err)
	load := time.Since(began)
	must(b, st.Close())
	heap := liveHeap()
	row, err := control.Tokens().Encode(large(*cached))
	must(b, err)

	b.Run("authorize", func(b *testing.B) {
		authorize(b, *cached, func(s *auth.Signer) (*auth.Caller, error) {
			return c.Settings().Authenticate(s, time.Now().UnixMicro())
		})
		b.ReportMetric(heap/1e9, "heap-GB")
		b.ReportMetric(float64(len(row)), "B/row")
		b.ReportMetric(load.Seconds(), "load-s")
	})
	b.Run("revoke", func(b *testing.B) {
		for b.Loop() {
			c.Settings().With(1, []auth.Change{{Type: auth.TokenType, ID: idOf(rand.IntN(*cached))}})
		}
	})
}
