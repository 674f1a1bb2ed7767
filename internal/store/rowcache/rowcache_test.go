package rowcache

import (
	"fmt"
	"testing"
)

// age commits other rows until the young generation has become the old one.
func age(c *Cache) {
	filler := make([]byte, MaxValue)
	for size := 0; len(c.young.data) >= size; {
		size = len(c.young.data)
		c.Commit(map[string][]byte{fmt.Sprint(c.newest): filler}, c.newest+1)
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

func TestGenerations(t *testing.T) {
	c := New(0)
	first := []byte("first")
	c.Commit(map[string][]byte{"used": first, "unused": first, "changed": first, "deleted": first, "grown": first, "empty": {}}, 1)
	c.Add([]byte("missing"), nil, 1)
	c.Add([]byte("stale"), first, 0)
	age(c)
	c.Commit(map[string][]byte{"changed": []byte("second"), "deleted": nil, "grown": make([]byte, MaxValue+1)}, c.newest+1)
	for range 2 {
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
}

func TestKeysWithOneHash(t *testing.T) {
	g := newGeneration(0, 0)
	g.put(7, []byte("a"), cached{value: []byte("of a")})
	if row, ok := g.get(7, []byte("b")); ok {
		t.Errorf("b has the value %q", row.value)
	}
}
