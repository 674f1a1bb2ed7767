package store

import "context"

// Transact runs f in a transaction and commits it, unless f returns an error. The argument commit is
// Txn.Commit or Txn.CommitNoSync.
func Transact(ctx context.Context, st Store, mode Mode, commit, f func(Txn) error) error {
	tx, err := st.Begin(ctx, mode)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Abort() }()
	if err := f(tx); err != nil {
		return err
	}
	return commit(tx)
}

// View runs f on a read-only snapshot of the newest committed state.
func View(ctx context.Context, st Store, f func(Txn) error) error {
	return Transact(ctx, st, ReadOnly, func(Txn) error { return nil }, f)
}
