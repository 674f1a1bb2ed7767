package rowcache

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

const (
	// A chunk is full when it reaches one of these limits.
	chunkBytes = 1 << 20
	chunkRows  = 8 << 10

	// A chunk is in use if reads have set this many of its marks, which takes about 180 different rows.
	marksInUse = 128
)

// chunk stores rows back to back. Each consists of three varints, its key and its value. The varints are its commit,
// the length of the key, and one more than the length of the value, or 0 if the row does not exist.
type chunk struct {
	data   []byte   // is only appended to, so a value that was returned stays valid
	hashes []uint32 // of its rows

	marks [4]uint64 // a bit for the hash of each row that was read since the last sweep
	swept bool      // the chunk already existed at the last sweep
}

func (c *chunk) hasRoom(key []byte, row cached) bool {
	size := 3*binary.MaxVarintLen64 + len(key) + len(row.value)
	return len(c.hashes) < chunkRows && len(c.data)+size <= chunkBytes
}

// add returns where the row starts.
func (c *chunk) add(hash uint32, key []byte, row cached) (start int) {
	start = len(c.data)
	valueSize := 0
	if row.value != nil {
		valueSize = len(row.value) + 1
	}
	for _, field := range []uint64{row.since, uint64(len(key)), uint64(valueSize)} {
		c.data = binary.AppendUvarint(c.data, field)
	}
	c.data = append(c.data, key...)
	c.data = append(c.data, row.value...)
	c.hashes = append(c.hashes, hash)
	return start
}

func (c *chunk) rowAt(start int) (key []byte, row cached) {
	data := c.data[start:]
	field := func() uint64 {
		value, size := binary.Uvarint(data)
		data = data[size:]
		return value
	}
	row.since = field()
	keySize := field()
	if valueSize := field(); valueSize > 0 {
		row.value = slices.Clip(data[keySize:][:valueSize-1])
	}
	return data[:keySize], row
}

func (c *chunk) markRead(hash uint32) { c.marks[hash/64%4] |= 1 << (hash % 64) }

// isIdle reports whether few of the rows were read in a whole period between two sweeps.
func (c *chunk) isIdle() bool {
	marks := 0
	for _, word := range c.marks {
		marks += bits.OnesCount64(word)
	}
	return c.swept && marks < marksInUse
}
