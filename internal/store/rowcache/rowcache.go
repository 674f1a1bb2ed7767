// Package rowcache keeps the recently used rows of a store in memory.
package rowcache

import (
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// Cache holds recently written or read rows, as of the newest commit. Reads from tables or servers
// are slow, and most reads are of a few rows or of rows that were just written.
type Cache struct {
	mu     sync.Mutex
	newest uint64 // number of the newest commit
	rows   *simplelru.LRU[string, cached]
}

// cached is the value of a key in every commit from since to the newest.
type cached struct {
	value []byte // nil if the key does not exist
	since uint64
}

const (
	cachedRows = 64 << 10
	MaxValue   = 1 << 10 // longest value that is cached, in bytes
)

// New returns an empty cache for a store with the given newest commit.
func New(newest uint64) *Cache {
	rows, _ := simplelru.NewLRU[string, cached](cachedRows, nil) // It fails only for a size below 1.
	return &Cache{newest: newest, rows: rows}
}

// Get returns the value of a key at a commit, if it is cached. The caller must not modify the value.
func (c *Cache) Get(key []byte, at uint64) (value []byte, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	row, ok := c.rows.Get(string(key))
	if ok && row.since <= at {
		return row.value, true
	}
	return nil, false
}

// Add caches a value that was read at a commit, unless a newer commit may have changed it.
func (c *Cache) Add(key, value []byte, at uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at == c.newest && len(value) <= MaxValue {
		c.rows.Add(string(key), cached{value, at})
	}
}

// Commit caches what a commit wrote. It must be called before any transaction sees the commit.
func (c *Cache) Commit(wrote map[string][]byte, at uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.newest = at
	for key, value := range wrote {
		// A deleted key is seldom read again, so it is not cached.
		if value == nil || len(value) > MaxValue {
			c.rows.Remove(key)
		} else {
			c.rows.Add(key, cached{value, at})
		}
	}
}
