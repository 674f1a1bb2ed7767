package rowcache

import (
	"fmt"
	"math"
	"testing"
)

// age commits one row again and again, until a new chunk has begun.
func age(c *Cache) {
	filler := map[string][]byte{"filler": make([]byte, MaxValue)}
	end := func() uint32 { return c.rows.first + uint32(len(c.rows.chunks)) }
	for before := end(); end() == before; {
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
	c.rows.first = math.MaxUint32 - 3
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
	if len(c.rows.chunks) != minChunks {
		t.Errorf("a few current rows take %d chunks", len(c.rows.chunks))
	}
}

func TestCurrentRowsFillTheRingToItsLimit(t *testing.T) {
	const perChunk = 1000
	c := New(0)
	keyOf := func(i int) string { return fmt.Sprintf("%*d", chunkBytes/perChunk-MaxValue, i) }
	value := make([]byte, MaxValue)
	for i := range (maxChunks + 1) * perChunk {
		c.Add([]byte(keyOf(i)), value, 0)
	}
	if len(c.rows.chunks) != maxChunks || len(c.rows.index) != maxChunks*perChunk {
		t.Errorf("%d rows in %d chunks", len(c.rows.index), len(c.rows.chunks))
	}
	expect(t, c, keyOf(perChunk-1), 0, "unknown")
	expect(t, c, keyOf(perChunk), 0, string(value))
	expect(t, c, keyOf(perChunk), 0, string(value)) // Its first chunk has made room for its second.
}

func TestKeysWithOneHash(t *testing.T) {
	g := newRing()
	g.put(7, []byte("a"), cached{value: []byte("of a")})
	if row, ok := g.get(7, []byte("b")); ok {
		t.Errorf("b has the value %q", row.value)
	}
}
