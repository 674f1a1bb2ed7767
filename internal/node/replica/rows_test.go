package replica_test

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

// rowCounts counts the puts and deletes of stores by the kind of the row.
type rowCounts struct {
	mu     sync.Mutex
	byKind map[string]int
}

func (c *rowCounts) add(key []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byKind[kindOf(key)]++
}

// take returns the counts, and starts over.
func (c *rowCounts) take() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := c.byKind
	c.byKind = map[string]int{}
	return counts
}

type countedStore struct {
	store.Store
	counts *rowCounts
}

func (s countedStore) Begin(ctx context.Context, m store.Mode) (store.Txn, error) {
	tx, err := s.Store.Begin(ctx, m)
	return countedTxn{tx, s.counts}, err
}

type countedTxn struct {
	store.Txn
	counts *rowCounts
}

func (t countedTxn) Put(key, value []byte) error {
	t.counts.add(key)
	return t.Txn.Put(key, value)
}

func (t countedTxn) Delete(key []byte) (int, error) {
	t.counts.add(key)
	return t.Txn.Delete(key)
}

// The design's page on storage has these counts.
func TestRowsThatAGroupWrites(t *testing.T) {
	const size = 32
	stagedRowsAt := map[format.Level]int{
		format.OldestPeer: 2 * size, // Release 0.6 must be able to read them.
		format.Newest:     2,
	}
	for level, stagedRows := range stagedRowsAt {
		bubble(t, core.Options{Level: level, Partitions: 1, Stopped: true}, func(t *testing.T, c *core.Cluster) {
			counts := &rowCounts{byKind: map[string]int{}}
			for _, n := range c.Nodes {
				n.Reopen()
				n.Store = countedStore{n.Store, counts}
				n.Start()
			}
			for _, n := range c.Nodes {
				n.Ready()
			}
			time.Sleep(5 * time.Second) // The nodes finish what follows a start.
			check := func(op func(key, value string) core.Op, keyed bool, want map[string]int) {
				c.WaitSettled(time.Minute)
				synctest.Wait()
				counts.take()
				var group []*core.ManualTxn
				for i := range size {
					h := c.Begin("app", op(fmt.Sprint("K", i), "v"))
					if keyed {
						h.IdempotencyKey = fmt.Sprint("request", i)
					}
					group = append(group, h)
				}
				c.PrepareGroupAt(group, 0, 1, 2, 3, 4)
				at := c.CommitGroup(group)
				for _, n := range c.Nodes {
					n.Applied(0, at)
				}
				got := counts.take()
				delete(got, "rr") // A timer saves who writes the most.
				for kind := range want {
					want[kind] *= len(c.Nodes)
				}
				if !maps.Equal(got, want) {
					t.Errorf("level %d: the nodes have written %v, want %v", level, got, want)
				}
			}
			check(create, false, map[string]int{
				"rs": size, "ms": size, "mv": size, "mt": size, "rx": stagedRows, "mh": 1, "ry": 1,
			})
			check(update, true, map[string]int{
				"rs": size, "ms": size, "mv": 2 * size, "mt": size, "mi": size, "rx": stagedRows, "mh": 1, "ry": 1,
			})
		})
	}
}
