package node

// A node gets a new root key as it gets a new disk: it starts empty. After a crash at any step, the next start continues.
//
//  1. beginRotation makes the directory retired.part, and the node starts again.
//  2. retireStore moves the store and the files that decrypt it there, and renames the directory to retired.
//  3. The node makes a new key, and repairs all its shards into an empty store.
//  4. dropRetired deletes the old store.
//
// A database keeps the rows of each key apart, so they need no move. backend.dropOldStores deletes the old ones.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/node/replica"
)

// errNewKey stops a node so that Serve restarts it with a new root key.
var errNewKey = errors.New("an administrator has asked for a new root key: this node starts again with an empty store")

// beginRotation durably records that the next start retires the key. The caller must then restart the node. If
// there is an obstacle, it changes nothing and returns an error that lists all of them.
//
// mustRun returns why the cluster cannot do without the node's store now. checkRestart returns why the node could
// not start again.
func (k *rootKey) beginRotation(mustRun func() []string, checkRestart func() error, auditLog *audit.Log) error {
	// From here on the node reports to its peers that it is not in sync. If two nodes are asked to rotate at once, at
	// least one therefore sees the other in mustRun.
	if exists(k.dir.retiredDir()) || k.rotating.Swap(true) {
		return k.refuseRotation("its last key rotation has not finished; dsvctl status shows the progress")
	}
	begun := false
	defer func() { // This also runs after a panic, which ends only the request.
		if !begun {
			_ = os.Remove(k.dir.movingDir())
			_ = auditLog.CancelHandover()
			k.rotating.Store(false)
		}
	}()

	obstacles := mustRun()
	obstacles = append(obstacles, k.rotationObstacles()...)
	if err := checkRestart(); err != nil {
		obstacles = append(obstacles, "it could not start again: "+err.Error())
	}
	if len(obstacles) > 0 {
		return k.refuseRotation(obstacles...)
	}

	if err := auditLog.Handover(); err != nil {
		return k.refuseRotation("its audit log would be lost: " + err.Error())
	}

	// The check file may be lost or damaged by now. Without it the next start would take the old key back from the
	// keepers.
	checkErr := keeper.WriteCheck(k.dir.checkFile(), k.root.Check(), nil)
	mkdirErr := os.Mkdir(k.dir.movingDir(), 0o700)
	syncErr := disk.SyncDir(k.dir.path)
	if err := errors.Join(checkErr, mkdirErr, syncErr); err != nil {
		return k.refuseRotation(err.Error())
	}
	begun = true
	return nil
}

// rotationObstacles returns why the keepers or the disk do not allow a rotation now.
func (k *rootKey) rotationObstacles() (obstacles []string) {
	if k.keepersWithShare() < len(k.keepers.Status()) {
		obstacles = append(obstacles, "a new key needs all keepers, and not all of them answer")
	}
	free, floor := k.dir.space()
	if local := k.dir.localStore(); local != "" && free < floor+disk.Used(local) {
		obstacles = append(obstacles, "its disk has no room for a second store")
	}
	// This tests whether the store can be moved. Removing a plain directory fails with "not empty", and leaves it in
	// place. A link or a mount point gives another error.
	if k.dir.hasBadger() && !errors.Is(syscall.Rmdir(k.dir.storeDir()), fs.ErrExist) {
		obstacles = append(obstacles,
			"it could not move its store away: that must be a plain directory, and no link or mount point")
	}
	if err := k.dir.checkSameDisk(); errors.Is(err, errOtherDisk) {
		obstacles = append(obstacles, err.Error())
	}
	return obstacles
}

func (k *rootKey) refuseRotation(why ...string) error {
	detail := fmt.Sprintf("%s keeps its root key: %s", k.node, strings.Join(why, "; "))
	return dsv.E(dsv.KindConflict, dsv.CodeNotReady, detail)
}

// retireStore moves the old store away if a rotation has begun. It must be called before the node starts.
func (k *rootKey) retireStore() error {
	moving := k.dir.movingDir()
	if !exists(moving) {
		return nil
	}
	for _, name := range []string{storeName, sharesName, checkName} {
		err := os.Rename(filepath.Join(k.dir.path, name), filepath.Join(moving, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	syncErr := disk.SyncDir(moving)
	renameErr := os.Rename(moving, k.dir.retiredDir())
	return errors.Join(syncErr, renameErr, disk.SyncDir(k.dir.path))
}

// dropRetired waits until the replica has all its shards, and then deletes the retired store, if there is one. It returns
// an error only if the deletion fails, and not when ctx ends.
func (k *rootKey) dropRetired(ctx context.Context, o *openedParts) error {
	if k.dir.memory || !exists(k.dir.retiredDir()) {
		return nil
	}
	if !awaitRepair(ctx, o.rep) || !k.dir.containsStore(o) {
		return nil
	}
	if err := os.RemoveAll(k.dir.retiredDir()); err != nil {
		return err
	}
	k.logger.Info("the store has all its shards, and the retired one is deleted")
	return nil
}

// isRepaired reports whether rep certainly has all its shards on disk. The filling state is cleared after the last
// shard was written, and that write is synced to disk.
func isRepaired(rep *replica.Replica) bool {
	if rep.Shards.Filling() {
		return false
	}
	return rep.Freshness.InSync() && rep.Freshness.Current() && rep.Sync.Confirmed()
}
