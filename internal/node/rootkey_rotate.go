package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/disk"
	"github.com/dsvault/dsv/internal/keeper"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/sleep"
)

// A node gets a new root key as it gets a new disk. It makes the directory movingDir and starts again.
// The start moves the store there, with the files that open it, and renames that to retiredDir. The
// node then makes a key and fills an empty store. It deletes the old store when the new one is whole.
// After a crash at any step, the next start goes on.
func (n *Node) retiredDir() string { return filepath.Join(n.cfg.Node.DataDir, "retired") }
func (n *Node) movingDir() string  { return n.retiredDir() + ".part" }

// errNewKey ends a node that has to start again to get a new root key.
var errNewKey = errors.New("an administrator has asked for a new root key: this node starts again with an empty store")

// rotate begins the change. mustRun tells why the cluster cannot do without this node now.
func (n *Node) rotate(mustRun func() []string) error {
	refuse := func(why ...string) error {
		return dsv.E(dsv.KindConflict, dsv.CodeNotReady, fmt.Sprintf("%s keeps its root key: %s", n.cfg.Node.ID, strings.Join(why, "; ")))
	}
	if !n.restarts {
		return refuse("only a node of `dsvnode serve` can change it")
	}
	// From here on, others count this node as not whole. If two nodes are asked at once, one sees the other.
	if exists(n.retiredDir()) || n.rotating.Swap(true) {
		return refuse("its last change of the key has not ended; dsvctl status shows how far it is")
	}
	undo := func() { defer n.rotating.Store(false); _ = os.Remove(n.movingDir()) }
	defer func() { undo() }() // also after a panic, which ends only the request
	why := mustRun()
	if !n.Replica().Whole() {
		why = append(why, "it does not have all its shards yet")
	}
	if n.keptBy() < len(n.keepers.Status()) {
		why = append(why, "a new key needs all keepers, and not all of them answer")
	}
	if free, floor := n.disk(); free < floor+disk.Used(n.storeDir()) {
		why = append(why, "its disk has no room for a second store")
	}
	if err := syscall.Rmdir(n.storeDir()); !errors.Is(err, fs.ErrExist) { // a plain directory answers "not empty", and stays
		why = append(why, "it could not move its store away: that must be a plain directory, and no link or mount point")
	}
	if err := n.sameDisk(); errors.Is(err, errOtherDisk) {
		why = append(why, err.Error())
	}
	if err := n.Reload(); err != nil {
		why = append(why, "it could not start again: "+err.Error())
	}
	if len(why) > 0 {
		return refuse(why...)
	}
	// The check may be lost or damaged by now. Without it the next start would take the old key back from the keepers.
	if err := errors.Join(keeper.WriteCheck(n.checkFile(), n.root.Check(), nil), os.Mkdir(n.movingDir(), 0o700), disk.SyncDir(n.cfg.Node.DataDir)); err != nil {
		return refuse(err.Error())
	}
	undo = func() {}
	n.wg.Go(func() {
		n.Drain()
		n.fail(errNewKey)
	})
	return nil
}

// retire moves the old store away if rotate has asked for that.
func (n *Node) retire() error {
	if !exists(n.movingDir()) {
		return nil
	}
	for _, path := range []string{n.storeDir(), n.sharesFile(), n.checkFile()} {
		if err := os.Rename(path, filepath.Join(n.movingDir(), filepath.Base(path))); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return errors.Join(disk.SyncDir(n.movingDir()), os.Rename(n.movingDir(), n.retiredDir()), disk.SyncDir(n.cfg.Node.DataDir))
}

// dropRetired deletes the old store, if there is one, once the new one has all its shards.
func (n *Node) dropRetired(ctx context.Context, rep *replica.Replica) {
	if n.world.Memory || !exists(n.retiredDir()) {
		return
	}
	for rep.Filling() || !rep.Whole() || !rep.Current() || !rep.Confirmed() { // the end of filling is written after all shards, and waits for the disk
		if !sleep.For(ctx, 100*time.Millisecond) {
			return
		}
	}
	if err := os.RemoveAll(n.retiredDir()); err != nil {
		n.alarms.set("retired", fmt.Sprintf("the store under the old root key is still there (%v): delete it, and restart this node to end this alarm", err))
		return
	}
	n.log.Info("the store has all its shards, and the retired one is deleted")
}
