package badger

import (
	"context"

	badgerdb "github.com/dgraph-io/badger/v4"
)

// badBlockCounter is a method that third_party/badger.patch adds to Badger.
type badBlockCounter interface {
	BadBlocks() uint64
}

// reclaimer has the methods of the patch that free the space of deleted rows on demand.
type reclaimer interface {
	RotateMemtable() error
	Flushing() bool
	MergeDown(ctx context.Context, step int64) error
}

// Patched reports whether this program was built with third_party/badger.patch, as the Makefile builds it.
// The unpatched release reads and writes the same files, but can lose rows when the disk fails or fills up.
func Patched() bool {
	_, ok := any((*badgerdb.DB)(nil)).(badBlockCounter)
	return ok
}

// badBlocks returns how many blocks of tables this process could not read. Without the patch it is always 0.
func badBlocks(db *badgerdb.DB) uint64 {
	counter, ok := any(db).(badBlockCounter)
	if !ok {
		return 0
	}
	return counter.BadBlocks()
}
