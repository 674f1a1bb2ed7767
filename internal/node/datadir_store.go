package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
)

// localStore returns the directory of the store in use, or "" if that is not on this disk.
func (d *dataDir) localStore() string {
	switch {
	case d.hasBadger():
		return d.storeDir()
	case d.store.Driver == config.SQLite:
		return d.sqliteDir()
	}
	return ""
}

func (d *dataDir) hasBadger() bool { return !d.memory && d.store.Name() == config.Badger }

func (d *dataDir) storeInMemory() bool { return d.memory || d.store.Driver == config.Memory }

// hasSQLiteRows reports whether an SQLite store needs the node's root key. A rotation leaves that store in its place.
func (d *dataDir) hasSQLiteRows() bool { return exists(d.sqliteDir()) && !exists(d.retiredDir()) }

// oldStores returns the directories that other drivers have left behind. It returns none if the store in use is in
// memory.
func (d *dataDir) oldStores() (dirs []string) {
	for _, dir := range []string{d.storeDir(), d.sqliteDir()} {
		if !d.storeInMemory() && dir != d.localStore() && exists(dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// openStore opens Badger with a key that is derived from root. If the disk is full, it waits for room.
func (d *dataDir) openStore(ctx context.Context, root *keeper.Root) (store.Backend, error) {
	if d.storeInMemory() {
		return badger.OpenMemory(), nil
	}
	opt := badger.Options{
		Dir:           d.storeDir(),
		EncryptionKey: root.Derive("store"),
		Logger:        d.logger,
		FreeFloor:     d.floor,
		ReserveFloor:  replica.RemovalFloor(d.floor),
		Ballast:       d.ballast,
	}
	defer opt.EncryptionKey.Wipe()
	var st *badger.Store
	err := d.retryWhileFull(ctx, func() (err error) {
		st, err = badger.Open(opt)
		return err
	})
	if err != nil {
		return nil, err
	}
	return st, nil
}

// restoreBackup loads the backup in the directory into st. Without a backup it does nothing.
func (d *dataDir) restoreBackup(ctx context.Context, st store.Store, backupKey dsv.Secret) error {
	if d.memory || !exists(d.backupFile()) {
		return nil
	}
	d.seal.set("reading the backup that it begins with")
	return d.retryWhileFull(ctx, func() error { return recovery.Restore(ctx, d.backupFile(), st, backupKey) })
}

// finishRestore adds the audit log of the backup in the directory to log, and then deletes the backup. The secrets are
// served even if their audit log cannot be restored.
func (d *dataDir) finishRestore(ctx context.Context, log *audit.Log, backupKey dsv.Secret) error {
	if d.memory || !exists(d.backupFile()) {
		return nil
	}
	err := recovery.RestoreAudit(ctx, d.backupFile(), log, backupKey)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		d.logger.Error("the audit log is not restored in full, so queries will report a gap. Keep the backup", "err", err)
	}
	return os.Remove(d.backupFile())
}

// withAdvice adds what to do to the error of a store that cannot be used, and returns other errors as they are.
// The advice must be safe on all nodes at once: after an upgrade all can have the same fault, and then no other
// copy of the data exists.
func (d *dataDir) withAdvice(err error) error {
	switch {
	case errors.Is(err, control.ErrDigest):
		return fmt.Errorf("%w: start the node again, and it reads them from the log. See docs/runbooks/disk-damaged.md", err)
	case !d.hasBadger() && !d.storeInMemory():
		return withDatabaseAdvice(err)
	case errors.Is(err, store.ErrVersion):
		return fmt.Errorf("%w: nothing was changed; keep the directory and its programs, such as release 0.1. "+
			"See docs/operate/upgrade-older.md#an-old-data-directory, or docs/runbooks/disk-damaged.md if DSV was not upgraded", err)
	case errors.Is(err, store.ErrCorrupt), errors.Is(err, store.ErrWrongKey), errors.Is(err, state.ErrDamaged):
		return fmt.Errorf("%w: only if `dsvctl nodes may-stop` says yes to this node, move %s away and restart, "+
			"one node at a time; keep what you moved until it is repaired. See docs/runbooks/disk-damaged.md",
			err, d.storeDir())
	case errors.Is(err, store.ErrFailed), errors.Is(err, syscall.EIO):
		return fmt.Errorf("%w: look at the log of the kernel, and see docs/runbooks/disk-damaged.md", err)
	}
	return err
}
