// Package rowcache keeps the recently used rows of a store in memory.
package rowcache

import (
	"hash/maphash"
	"sync"
)

// Cache holds recently written or read rows, as of the newest commit. Reads from tables or servers
// are slow, and most reads are of a few rows or of rows that were just written.
//
// Each row that is used goes to the young generation. When that is full it replaces the old one, so the rows that were
// not used meanwhile are forgotten. A key is in one generation at most.
type Cache struct {
	seed maphash.Seed

	mu         sync.Mutex
	newest     uint64 // number of the newest commit
	young, old generation
}

// cached is the value of a key in every commit from since to the newest.
type cached struct {
	value []byte // nil if the key does not exist
	since uint64
}

// MaxValue is the length of the longest value that is cached, in bytes.
const MaxValue = 1 << 10

// New returns an empty cache for a store with the given newest commit.
func New(newest uint64) *Cache {
	return &Cache{seed: maphash.MakeSeed(), newest: newest, young: newGeneration(0, 0)}
}

// Get returns the value of a key at a commit, if it is cached. The caller must not modify the value.
func (c *Cache) Get(key []byte, at uint64) (value []byte, known bool) {
	hash := maphash.Bytes(c.seed, key)
	c.mu.Lock()
	defer c.mu.Unlock()
	row, ok := c.young.get(hash, key)
	if !ok {
		if row, ok = c.old.get(hash, key); ok {
			c.put(hash, key, row)
		}
	}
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
		c.put(maphash.Bytes(c.seed, key), key, cached{value, at})
	}
}

// Commit caches what a commit wrote. It must be called before any transaction sees the commit.
func (c *Cache) Commit(wrote map[string][]byte, at uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.newest = at
	for key, value := range wrote {
		hash := maphash.String(c.seed, key)
		// A deleted key is seldom read again, so it is not cached.
		if value == nil || len(value) > MaxValue {
			c.young.remove(hash)
			c.old.remove(hash)
		} else {
			c.put(hash, []byte(key), cached{value, at})
		}
	}
}

func (c *Cache) put(hash uint64, key []byte, row cached) {
	if !c.young.fits(len(key) + len(row.value)) {
		c.old = c.young
		c.young = newGeneration(len(c.old.index), generationBytes)
	}
	c.old.remove(hash)
	c.young.put(hash, key, row)
}
