package rowcache

import "bytes"

// A generation is full when it reaches one of these limits.
const (
	generationBytes = 10 << 20
	generationRows  = 48 << 10
)

// generation stores rows without a pointer for each, so that the garbage collector need not visit them.
// Of two keys with the same hash it keeps the later one.
type generation struct {
	index map[uint64]place // by the hash of the key
	data  []byte           // is only appended to, so a value that was returned stays valid
}

// place says where a row lies in the data: its key from start to split, and its value from there to end.
type place struct {
	start, split, end uint32
	exists            bool
	since             uint64
}

func newGeneration(rows, bytes int) generation {
	return generation{index: make(map[uint64]place, rows), data: make([]byte, 0, bytes)}
}

func (g *generation) fits(bytes int) bool {
	return len(g.index) < generationRows && len(g.data)+bytes <= generationBytes
}

func (g *generation) get(hash uint64, key []byte) (cached, bool) {
	p, ok := g.index[hash]
	if !ok || !bytes.Equal(key, g.data[p.start:p.split]) {
		return cached{}, false
	}
	row := cached{since: p.since}
	if p.exists {
		row.value = g.data[p.split:p.end:p.end]
	}
	return row, true
}

func (g *generation) put(hash uint64, key []byte, row cached) {
	p := place{start: uint32(len(g.data)), exists: row.value != nil, since: row.since}
	g.data = append(g.data, key...)
	p.split = uint32(len(g.data))
	g.data = append(g.data, row.value...)
	p.end = uint32(len(g.data))
	g.index[hash] = p
}

func (g *generation) remove(hash uint64) { delete(g.index, hash) }
