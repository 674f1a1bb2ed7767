//go:build !race

package secrecy

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The race detector has terabytes of memory of its own: this is not built with it.

// masked is a copy of bytes that must not be found in memory: a search that looks
// for it does not find itself.
func masked(b []byte) []byte {
	b = bytes.Clone(b)
	for i := range b {
		b[i] ^= 0xa5
	}
	return b
}

// inMemory counts the places of this process's memory that hold what was masked.
func inMemory(t *testing.T, wanted ...[]byte) (n int) {
	t.Helper()
	maps, err := os.Open("/proc/self/maps")
	if err != nil {
		t.Fatal(err)
	}
	defer maps.Close()
	mem, err := os.Open("/proc/self/mem")
	if err != nil {
		t.Fatal(err)
	}
	defer mem.Close()
	buf := make([]byte, 1<<20)
	for lines := bufio.NewScanner(maps); lines.Scan(); {
		var low, high int64
		var rights string
		_, _ = fmt.Sscanf(lines.Text(), "%x-%x %s", &low, &high, &rights)
		if !strings.HasPrefix(rights, "rw") {
			continue
		}
		const overlap = 64
		for ; low < high; low += int64(len(buf)) - overlap {
			k, _ := mem.ReadAt(buf[:min(int64(len(buf)), high-low)], low) // some special pages cannot be read
			for _, w := range wanted {
				n += countUnmasked(buf[:k], w)
			}
		}
	}
	return n
}

// countUnmasked counts the places of b that hold what was masked. It writes nothing: to mask b
// would unmask the copies of w in it, and the search would then find those.
func countUnmasked(b, w []byte) (n int) {
	for {
		i := bytes.IndexByte(b, w[0]^0xa5)
		if i < 0 || len(b)-i < len(w) {
			return n
		}
		if slices.EqualFunc(b[i:i+len(w)], w, func(x, y byte) bool { return x^y == 0xa5 }) {
			n++
		}
		b = b[i+1:]
	}
}

// After a write and after reads, no node has the value in its memory any more, nor
// a shard in clear: k shards are the value.
func TestNothingStaysInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		n, path := c.Nodes[0], core.Path("app", "K")
		mark := make([]byte, 32)
		_, _ = rand.Read(mark)
		hidden := masked(mark)
		write := func(kind dsv.OpKind, times int) {
			t.Helper()
			value := dsv.SecretOf(bytes.Repeat(mark, times))
			defer value.Wipe()
			_, err := n.Gateway.Secrets.Write(context.Background(), n.Session(), path.NS, dsv.Op{Kind: kind, Key: path.Key, Value: value}, gateway.Meta{})
			c.Must(err)
		}
		write(dsv.OpCreate, 100)
		write(dsv.OpUpdate, 100) // compares, and changes nothing
		write(dsv.OpUpdate, 101)
		clear(mark)
		time.Sleep(15 * time.Second) // late holders are offered their shards for 10 s
		if left := inMemory(t, hidden); left > 0 {
			t.Errorf("after the writes, the value is in memory at %d places", left)
		}

		v, _ := c.Newest(0, path)
		var shares [][]byte
		for _, holder := range c.Nodes {
			a, err := holder.Rep.Shards.Fetch(context.Background(), replica.FetchRequest{Path: path, Set: v.ShareSet, Version: v.Number})
			c.Must(err)
			const header = 1 + dsv.ShareSetSize + 3 + 4 // the share of the data key follows
			shares = append(shares, masked(a.Shard[header:header+32]))
			clear(a.Shard)
		}
		if left := inMemory(t, shares...); left > 0 {
			t.Errorf("after the writes, shards are in memory at %d places", left)
		}
		for range 5 {
			f, err := n.Gateway.Secrets.Get(context.Background(), n.Session(), path, dsv.ReadOptions{})
			c.Must(err)
			f.Value.Wipe()
		}
		time.Sleep(15 * time.Second)
		if left := inMemory(t, append(shares, hidden)...); left > 0 {
			t.Errorf("after reads, the value or shards are in memory at %d places", left)
		}
	})
}

// The search must find what is there, and must not make a clear copy of what it looks for.
func TestTheSearchDoesNotFindItself(t *testing.T) {
	long.Only(t)
	var wanted [][]byte
	for range 16 { // large, so that some lie just before the search's buffer
		block := make([]byte, 1<<20)
		_, _ = rand.Read(block)
		wanted = append(wanted, block[1<<19:][:32], block[1<<20-32:])
	}
	if n := inMemory(t, wanted...); n > 0 {
		t.Errorf("bytes that were never in clear are found at %d places", n)
	}
	inClear := masked(wanted[0])
	if inMemory(t, wanted[0]) == 0 {
		t.Error("a clear copy is not found")
	}
	runtime.KeepAlive(inClear)
}
