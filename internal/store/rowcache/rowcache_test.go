package rowcache

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// age commits one row again and again, until a new chunk has begun.
func age(c *Cache) {
	filler := map[string][]byte{"filler": make([]byte, MaxValue)}
	for before := c.rows.newest(); c.rows.newest() == before; {
		c.Commit(filler, c.newest+1)
	}
}

func expect(t *testing.T, c *Cache, key string, at uint64, want string) {
	t.Helper()
	value, known := c.Get([]byte(key), at)
	got := string(value)
	switch {
	case !known:
		got = "unknown"
	case value == nil:
		got = "absent"
	}
	if got != want {
		t.Errorf("%s at commit %d is %q, want %q", key, at, got, want)
	}
}

func TestRowsInUseStay(t *testing.T) {
	c := New(0)
	first := []byte("first")
	c.Commit(map[string][]byte{"used": first, "unused": first, "changed": first, "deleted": first, "grown": first, "empty": {}}, 1)
	c.Add([]byte("missing"), nil, 1)
	c.Add([]byte("stale"), first, 0)
	age(c)
	c.Commit(map[string][]byte{"changed": []byte("second"), "deleted": nil, "grown": make([]byte, MaxValue+1)}, c.newest+1)
	for range 2 * minChunks {
		expect(t, c, "used", 0, "unknown")
		expect(t, c, "used", 1, "first")
		expect(t, c, "changed", 1, "unknown")
		expect(t, c, "changed", c.newest, "second")
		expect(t, c, "deleted", c.newest, "unknown")
		expect(t, c, "grown", c.newest, "unknown")
		expect(t, c, "stale", c.newest, "unknown")
		expect(t, c, "empty", c.newest, "")
		expect(t, c, "missing", c.newest, "absent")
		age(c)
	}
	expect(t, c, "unused", c.newest, "unknown")
	if len(c.rows.order) != minChunks {
		t.Errorf("a few current rows take %d chunks", len(c.rows.order))
	}
}

// perChunk rows of fill take one chunk.
const perChunk = 1000

func keyOf(i uint32) []byte { return fmt.Appendf(nil, "%20d", i) }

// fill gives each row its number as its hash, so none collide.
func fill(r *ring, chunks uint32) {
	value := make([]byte, MaxValue)
	for i := range chunks * perChunk {
		r.put(i, keyOf(i), cached{value: value})
	}
}

func has(r *ring, i uint32) bool {
	row, ok := r.get(i, keyOf(i))
	return ok && len(row.value) == MaxValue
}

func TestCurrentRowsFillTheRingToItsLimit(t *testing.T) {
	r := newRing()
	fill(&r, maxChunks+1)
	if len(r.order) != maxChunks || len(r.index) != maxChunks*perChunk {
		t.Errorf("%d rows in %d chunks", len(r.index), len(r.order))
	}
	if has(&r, perChunk-1) || !has(&r, perChunk) {
		t.Error("the rows that were dropped are not those of the oldest chunk")
	}
	if !has(&r, perChunk) {
		t.Error("a row is lost after its first chunk has made room for its second")
	}
}

func TestIdleChunksAreGivenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(0)
		fill(&c.rows, 6)
		c.Commit(nil, 1)
		time.Sleep(sweepInterval / 2)
		for period, want := range []int{6, 6, 2, 2, 1} {
			c.mu.Lock()
			if len(c.rows.order) != want || len(c.rows.index) != want*perChunk || c.sweepPlanned != (want > 1) {
				t.Errorf("period %d has %d rows in %d chunks, and sweeps is %v", period, len(c.rows.index), len(c.rows.order), c.sweepPlanned)
			}
			for i := range uint32(perChunk / 2) {
				has(&c.rows, 0) // One row does not keep its chunk, however often it is read.
				if period < 3 && !has(&c.rows, 2*perChunk+i) {
					t.Errorf("period %d lacks a row of a chunk in use", period)
				}
			}
			c.mu.Unlock()
			time.Sleep(sweepInterval)
		}
	})
}

func TestKeysWithOneHash(t *testing.T) {
	g := newRing()
	g.put(7, []byte("a"), cached{value: []byte("of a")})
	if row, ok := g.get(7, []byte("b")); ok {
		t.Errorf("b has the value %q", row.value)
	}
}
