// Package rowcache keeps the recently used rows of a store in memory.
package rowcache

import (
	"hash/maphash"
	"sync"
	"time"
)

// Cache holds recently written or read rows, as of the newest commit. Reads from tables or servers
// are slow, and most reads are of a few rows or of rows that were just written.
type Cache struct {
	seed maphash.Seed

	mu           sync.Mutex
	newest       uint64 // number of the newest commit
	rows         ring
	sweepPlanned bool // a sweep is planned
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
	return &Cache{seed: maphash.MakeSeed(), newest: newest, rows: newRing()}
}

// Get returns the value of a key at a commit, if it is cached. The caller must not modify the value.
func (c *Cache) Get(key []byte, at uint64) (value []byte, known bool) {
	hash := uint32(maphash.Bytes(c.seed, key))
	c.mu.Lock()
	defer c.mu.Unlock()
	row, ok := c.rows.get(hash, key)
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
		c.rows.put(uint32(maphash.Bytes(c.seed, key)), key, cached{value, at})
		c.planSweep()
	}
}

// Commit caches what a commit wrote. It must be called before any transaction sees the commit.
func (c *Cache) Commit(writes map[string][]byte, at uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.newest = at
	for key, value := range writes {
		hash := uint32(maphash.String(c.seed, key))
		// A deleted key is seldom read again, so it is not cached.
		if value == nil || len(value) > MaxValue {
			c.rows.remove(hash)
		} else {
			c.rows.put(hash, []byte(key), cached{value, at})
		}
	}
	c.planSweep()
}

// sweepInterval is the period after which the cache gives back the memory of rows that nobody reads. It is long
// enough for clients that poll every few minutes.
const sweepInterval = 10 * time.Minute

// planSweep sets a timer only while there is memory to give back, so a cache needs no Close. The caller holds c.mu.
func (c *Cache) planSweep() {
	if !c.sweepPlanned && len(c.rows.order) > 1 {
		c.sweepPlanned = true
		time.AfterFunc(sweepInterval, c.sweep)
	}
}

// sweep drops the idle chunks. The few rows in them that are in use are cached again at their next reads, and then
// share a chunk.
func (c *Cache) sweep() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rows.dropIdle() {
		time.AfterFunc(time.Millisecond, c.sweep) // A read waits for one chunk at most.
		return
	}
	c.rows.endSweep()
	c.sweepPlanned = false
	c.planSweep()
}
