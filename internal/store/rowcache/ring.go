package rowcache

import (
	"bytes"
	"slices"
)

const (
	// A chunk is full when it reaches one of these limits.
	chunkBytes = 1 << 20
	chunkRows  = 4 << 10

	// A ring grows beyond minChunks only while at least half of its rows are current, so a small store keeps a small
	// cache however often it changes. maxChunks hold the rows of about 100,000 small secrets.
	minChunks = 16
	maxChunks = 96
)

// ring appends rows to its newest chunk, and makes room by dropping the oldest. It has no pointer for each row, so the
// garbage collector need not visit them. Of two keys with the same hash it keeps the later one.
type ring struct {
	index  map[uint64]place // of the current rows, by the hash of the key
	chunks []chunk          // the oldest first
	first  uint32           // the number of the oldest chunk; it may wrap around
	rows   int              // in all chunks, current or not
}

type chunk struct {
	data   []byte   // is only appended to, so a value that was returned stays valid
	hashes []uint64 // of its rows
}

// place says where a row lies: its key begins at start, and its value follows.
type place struct {
	chunk, start, keySize uint32
	valueSize             uint16
	exists                bool
	since                 uint64
}

func newRing() ring { return ring{index: map[uint64]place{}} }

// get appends the row again if it lies in the oldest eighth, so that a row in use is not dropped.
func (r *ring) get(hash uint64, key []byte) (cached, bool) {
	p, ok := r.index[hash]
	if !ok {
		return cached{}, false
	}
	position := int(p.chunk - r.first)
	data := r.chunks[position].data[p.start:]
	if !bytes.Equal(key, data[:p.keySize]) {
		return cached{}, false
	}
	row := cached{since: p.since}
	if p.exists {
		row.value = slices.Clip(data[p.keySize:][:p.valueSize])
	}
	if position < len(r.chunks)/8 {
		r.put(hash, key, row)
	}
	return row, true
}

func (r *ring) put(hash uint64, key []byte, row cached) {
	r.makeRoom(len(key) + len(row.value))
	last := len(r.chunks) - 1
	c := &r.chunks[last]
	r.index[hash] = place{
		chunk:     r.first + uint32(last),
		start:     uint32(len(c.data)),
		keySize:   uint32(len(key)),
		valueSize: uint16(len(row.value)),
		exists:    row.value != nil,
		since:     row.since,
	}
	c.data = append(c.data, key...)
	c.data = append(c.data, row.value...)
	c.hashes = append(c.hashes, hash)
	r.rows++
}

func (r *ring) remove(hash uint64) { delete(r.index, hash) }

// makeRoom begins a chunk unless the newest has room for a row of this size.
func (r *ring) makeRoom(size int) {
	if len(r.chunks) == 0 {
		r.chunks = []chunk{{}} // The first one grows as needed, since many stores stay nearly empty.
	}
	if c := &r.chunks[len(r.chunks)-1]; len(c.hashes) < chunkRows && len(c.data)+size <= chunkBytes {
		return
	}
	mostlyOutdated := 2*len(r.index) < r.rows
	if len(r.chunks) == maxChunks || len(r.chunks) >= minChunks && mostlyOutdated {
		r.dropOldest()
	}
	r.chunks = append(r.chunks, chunk{data: make([]byte, 0, chunkBytes), hashes: make([]uint64, 0, chunkRows)})
}

func (r *ring) dropOldest() {
	for _, hash := range r.chunks[0].hashes {
		if r.index[hash].chunk == r.first {
			r.remove(hash)
		}
	}
	r.rows -= len(r.chunks[0].hashes)
	r.chunks = slices.Delete(r.chunks, 0, 1)
	r.first++
}
