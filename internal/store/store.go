package store

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Errors of this package, for errors.Is.
var (
	ErrNotFound  = errors.New("store: key not found")
	ErrBadKey    = errors.New("store: a key must not be empty or begin with \"!badger!\"")
	ErrTooLarge  = errors.New("store: key or value too large")
	ErrTxnTooBig = errors.New("store: transaction too big")
	ErrReadOnly  = errors.New("store: transaction is read-only")
	ErrEnded     = errors.New("store: transaction has ended")
	ErrExpired   = errors.New("store: transaction expired")
	ErrClosed    = errors.New("store: closed")
	ErrDiskFull  = errors.New("store: free space below its floor")
	ErrFailed    = errors.New("store: the disk has failed, so no transaction starts until the store is reopened")
	ErrCorrupt   = errors.New("store: data damaged")
	ErrVersion   = errors.New("store: written by another version of DSV")
	ErrWrongKey  = errors.New("store: encryption key does not fit this directory")
	ErrMissed    = errors.New("store: the watcher has missed changes, and must read its rows again")

	// ErrUnreachable ends a read-only transaction whose database does not answer. A later one may succeed.
	ErrUnreachable = errors.New("store: the database is away")

	// ErrGone wraps ErrDiskFull, so that callers wait as they do for free space. Its text leaves that error out.
	ErrGone = fmt.Errorf("store: its files were deleted or moved%.0w", ErrDiskFull)
)

// The longest key and the longest value, in bytes. Only keys up to MaxPortableKey fit into every store.
const (
	MaxKey         = 32 << 10
	MaxPortableKey = 2600
	MaxValue       = 1<<20 - 1
)

// Store is an ordered map of bytes to bytes with serializable transactions.
type Store interface {
	// Begin starts a transaction on the newest committed state. Only one writable transaction can be open at a time,
	// so Begin waits until the previous one or ctx has ended. After a failed write or sync it returns ErrFailed.
	Begin(ctx context.Context, mode Mode) (Txn, error)
	// Watch follows the commits that change keys with one of the prefixes, or any key if there is no prefix, from now
	// until ctx ends or the store is closed. The store keeps no history.
	Watch(ctx context.Context, prefixes ...[]byte) (*Watcher, error)
	// Close ends every open transaction with ErrClosed, syncs all commits and closes the files.
	// Further calls do nothing.
	Close() error
}

// Mode says what a transaction may do.
type Mode uint8

// The modes of a transaction. The zero value is ReadOnly.
const (
	ReadOnly Mode = iota
	ReadWrite
	// ReadWriteReserve is ReadWrite that may also use half of the reserved free space. It is for
	// work that must continue while new work is refused.
	ReadWriteReserve
)

// Txn is a transaction, for use by one goroutine. It ends with Commit, CommitNoSync or Abort, and all methods then
// return ErrEnded. A writable transaction blocks all other writers, so it expires after 30 s, and its methods then
// return ErrExpired. Keys and values are copied in both directions.
type Txn interface {
	// Revision numbers the newest commit that the transaction sees. If the transaction commits writes, their revision
	// is one higher. Revisions can be compared only while the store stays open, and are unrelated to the log.
	Revision() uint64
	// Get returns the value of a key, or ErrNotFound. An empty value is not nil.
	Get(key []byte) ([]byte, error)
	// Put sets the value of a key. The transaction stays usable after ErrBadKey, ErrTooLarge, ErrTxnTooBig
	// and ErrReadOnly.
	Put(key, value []byte) error
	// Delete removes a key. It returns 1 if the key existed, and otherwise 0.
	Delete(key []byte) (int, error)
	// DeletePrefix removes all keys with the prefix, and returns how many it removed. After ErrTxnTooBig it has removed
	// only the first keys, as many as it returns, and the caller may commit that and go on in another transaction.
	DeletePrefix(prefix []byte) (int, error)
	// Count returns how many keys have the prefix.
	Count(prefix []byte) (int, error)
	// Scan returns one page of the rows whose keys have the prefix, in byte order, and whether more rows follow.
	// An empty prefix selects the whole store.
	Scan(prefix []byte, page Page) (rows []Row, more bool, err error)
	// Verify reads all tables of the store. If one is damaged, the error is both ErrFailed and ErrCorrupt.
	Verify() error
	// Commit returns once everything that the transaction wrote or could see is durable. So call it also before
	// telling others of a row that was only read. It returns ErrDiskFull if free space is too low for the writes.
	// After ErrFailed the outcome is unknown. After any other error nothing was written.
	Commit() error
	// CommitNoSync commits without waiting for the disk, and is for data that can be restored from elsewhere.
	// Later transactions see the writes, and a crash of the process does not lose them. They are durable after the
	// next Commit or Close, or after SyncWithin. An earlier power cut can lose the newest commits, but only whole ones.
	CommitNoSync() error
	// Abort discards the transaction.
	Abort() error
}

// Value is Get for a row that may be missing, in which case it returns nil.
func Value(tx Txn, key []byte) ([]byte, error) {
	value, err := tx.Get(key)
	if errors.Is(err, ErrNotFound) {
		return value, nil
	}
	return value, err
}

// Row is a key and its value.
type Row struct {
	Key, Value []byte
}

// Page bounds a Scan. A field with its zero value sets no bound.
type Page struct {
	After []byte // Only rows after this key are returned.
	From  []byte // Only rows from this key on are returned.
	Limit int    // At most this many rows are returned.
	Bytes int    // The page ends once its values have this many bytes.
}

// SyncWithin is the longest delay between CommitNoSync and the start of a sync.
const SyncWithin = 250 * time.Millisecond
