package replica

import (
	"context"
	"errors"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store"
)

// Database runs store transactions, and turns the errors of the store into those for clients. It wraps any store,
// whether that is in Badger or in an external database.
type Database struct {
	store           store.Store
	partitions      int         // without the control topic
	onFailure       func(error) // is called when the disk has failed
	reserveSpace    func()      // Config.ReserveSpace; may be nil
	rotationRecords rotationRecordIndex
}

// commitFunc is a way to commit a transaction.
type commitFunc func(store.Txn) error

func withSync(tx store.Txn) error { return tx.Commit() }
func noSync(tx store.Txn) error   { return tx.CommitNoSync() }

// View runs f on a snapshot of the newest applied state. It waits for no writer.
func (db *Database) View(f func(store.Txn) error) error {
	return db.clientError(store.View(context.Background(), db.store, f))
}

// Read is [Database.View] for an f with a result.
func Read[T any](db *Database, f func(store.Txn) (T, error)) (v T, err error) {
	err = db.View(func(tx store.Txn) (err error) {
		v, err = f(tx)
		return err
	})
	return v, err
}

// transact runs f in a transaction and commits it, unless f returns an error. ctx limits only the wait for the
// transaction to begin.
func (db *Database) transact(ctx context.Context, mode store.Mode, commit commitFunc, f func(store.Txn) error) error {
	return db.clientError(store.Transact(ctx, db.store, mode, commit, f))
}

// update is like transact, and returns once everything that f wrote or read is on the disk.
func (db *Database) update(ctx context.Context, mode store.Mode, f func(store.Txn) error) error {
	return db.transact(ctx, mode, withSync, f)
}

// delete durably removes one row.
func (db *Database) delete(ctx context.Context, key []byte) error {
	return db.update(ctx, store.ReadWriteReserve, func(tx store.Txn) error {
		_, err := tx.Delete(key)
		return err
	})
}

// makeRoomToRevoke lets the next small transactions succeed however full the disk is, as far as the store can. A node
// that could not store a revocation would have to refuse all callers.
func (db *Database) makeRoomToRevoke() {
	if db.reserveSpace != nil {
		db.reserveSpace()
	}
}

// sync returns when all that is committed is on the disk.
func (db *Database) sync(ctx context.Context) error {
	return db.update(ctx, store.ReadOnly, func(store.Txn) error { return nil })
}

// clientError returns the error that a client gets for err. It stops the replica if the disk has failed.
func (db *Database) clientError(err error) error {
	switch {
	case errors.Is(err, store.ErrFailed):
		db.onFailure(err)
		return errStoppedBy(err)
	case errors.Is(err, store.ErrUnreachable):
		refusal := retryLater("the database of a node does not answer; use another node")
		refusal.Err = err
		return refusal
	case errors.Is(err, store.ErrDiskFull):
		return &dsv.Error{
			Kind:   dsv.KindDiskFull,
			Code:   dsv.CodeDiskFull,
			Detail: "the disk of a node that has to store this is full",
			Err:    err,
		}
	case errors.Is(err, store.ErrTxnTooBig), errors.Is(err, store.ErrTooLarge):
		return &dsv.Error{
			Kind:   dsv.KindTooLarge,
			Code:   dsv.CodeTooLarge,
			Detail: "the request is too large to be stored at once; split it",
			Err:    err,
		}
	}
	return err
}
