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
	ErrGone      = fmt.Errorf("store: its files were deleted or moved%.0w", ErrDiskFull) // callers wait as for room, but the text does not say so
	ErrFailed    = errors.New("store: the disk has failed, nothing begins until the store is opened again")
	ErrCorrupt   = errors.New("store: data damaged")
	ErrVersion   = errors.New("store: written by another version of DSV")
	ErrWrongKey  = errors.New("store: encryption key does not fit this directory")
)

// The longest key and the longest value, in bytes.
const (
	MaxKey   = 32 << 10
	MaxValue = 1<<20 - 1
)

// Store is an ordered map of bytes to bytes with serializable transactions.
type Store interface {
	// Begin starts a transaction on the newest committed state. Only one that may write
	// can be open at a time: Begin waits until the one before has ended, or ctx. After a
	// failed write or sync of the disk it returns ErrFailed.
	Begin(ctx context.Context, mode Mode) (Txn, error)
	// Close ends every open transaction with ErrClosed, syncs all commits to the disk and
	// closes the files. It can be called again.
	Close() error
}

// Mode of a transaction.
type Mode uint8

// Modes. The zero mode reads only.
const (
	ReadOnly Mode = iota
	ReadWrite
	// ReadWriteReserve is ReadWrite that may also use half of the free space that is kept in reserve. It is for
	// work that must go on when new work is refused.
	ReadWriteReserve
)

// Txn is one transaction, for one goroutine. It ends with Commit, CommitNoSync or Abort.
// After that all methods return ErrEnded and do nothing. A transaction that may write and is
// still open after 30 s is ended, since it blocks all others; its methods then return
// ErrExpired. Keys and values are copied, both those given and those returned.
type Txn interface {
	// Get returns the value of a key, or ErrNotFound. An empty value is not nil.
	Get(key []byte) ([]byte, error)
	// Put sets the value of a key. After an error the transaction can go on:
	// ErrBadKey, ErrTooLarge, ErrTxnTooBig, ErrReadOnly.
	Put(key, value []byte) error
	// Delete removes a key and returns how many existed, 0 or 1.
	Delete(key []byte) (int, error)
	// Count returns how many keys have the prefix.
	Count(prefix []byte) (int, error)
	// Scan returns rows whose key has the prefix, in byte order; more tells
	// that another page follows. An empty prefix is the whole store.
	Scan(prefix []byte, page Page) (rows []Row, more bool, err error)
	// Verify reads all tables of the store. If one is damaged, it returns ErrFailed and ErrCorrupt.
	Verify() error
	// Commit returns when all that the transaction wrote, and all that it could see, is on
	// the disk. So use it also after reading a row that others are told of. It returns
	// ErrDiskFull if the transaction puts while space is low. After an error nothing was
	// written, except after ErrFailed: then it is not known.
	Commit() error
	// CommitNoSync does not wait for the disk. Use it for data that can be restored from
	// elsewhere. Transactions that begin afterwards see the writes, and a crash of the
	// process does not lose them. They are on the disk after the next Commit or Close, or
	// after SyncWithin. A power cut before that can lose the newest commits, but only whole
	// ones.
	CommitNoSync() error
	// Abort drops the transaction.
	Abort() error
}

// Value is Get for a row that may be missing: it returns nil then.
func Value(tx Txn, key []byte) ([]byte, error) {
	value, err := tx.Get(key)
	if errors.Is(err, ErrNotFound) {
		err = nil
	}
	return value, err
}

// Row is a key and its value.
type Row struct{ Key, Value []byte }

// Page bounds a Scan.
type Page struct {
	After []byte // the first row comes after this key; nil: no bound
	From  []byte // the first row has this key or a later one; nil: no bound
	Limit int    // the most rows returned; 0: no limit
	Bytes int    // no further row is returned once the values have so many; 0: no limit
}

// SyncWithin is how long after CommitNoSync the disk is synced at the latest.
const SyncWithin = 250 * time.Millisecond
