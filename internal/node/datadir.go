package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/keeper"
	"github.com/dsvault/dsv/internal/people"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
)

// A node has its store and the check of its root key in its data directory.
func (n *Node) storeDir() string  { return filepath.Join(n.cfg.Node.DataDir, "store") }
func (n *Node) checkFile() string { return filepath.Join(n.cfg.Node.DataDir, "root.check") }

// backupFile is a backup that a new node begins with: dsvctl backup get puts it there.
func (n *Node) backupFile() string { return filepath.Join(n.cfg.Node.DataDir, recovery.RestoreFile) }

func exists(path string) bool { _, err := os.Stat(path); return err == nil }

// openStore opens the store with a key that is derived from root. If the disk is full, it waits for room.
func (n *Node) openStore(ctx context.Context, root *keeper.Root) (store.Backend, error) {
	if n.world.Memory {
		return badger.OpenMemory(), nil
	}
	opt := badger.Options{Dir: n.storeDir(), EncryptionKey: root.Derive("store"), Logger: n.log,
		FreeFloor: int64(n.cfg.Limits.FreeFloorBytes), Ballast: int64(n.cfg.Limits.BallastBytes)}
	defer opt.EncryptionKey.Wipe()
	var st *badger.Store
	err := n.withRoom(ctx, func() (err error) {
		st, err = badger.Open(opt)
		return err
	})
	if err != nil {
		return nil, err
	}
	return st, nil
}

// copies puts the backup into the store if there is one, and lets others ask for copies of it from
// then on.
func (n *Node) copies(ctx context.Context, o *opened) (recovery.Source, error) {
	s := recovery.Source{NextLog: n.tellNextLog, Follows: func() bool { return !n.noLog.Load() }, Store: o.store, ClusterID: n.cfg.Cluster.ID, Partitions: n.cfg.Log.Partitions, Backup: recovery.Backup{Cluster: n.cfg.Cluster.Name, Node: n.cfg.Node.ID, Key: o.backupKey, Member: n.memberKey,
		Shares: n.ownShares}, Backups: make(chan struct{}, 2)}
	if !n.world.Memory && exists(n.backupFile()) {
		n.seal("reading the backup that it begins with")
		if err := n.withRoom(ctx, func() error { return recovery.Restore(ctx, n.backupFile(), o.store, o.backupKey) }); err != nil {
			return s, err
		}
		if err := os.Remove(n.backupFile()); err != nil {
			return s, err
		}
	}
	n.source.Store(&s)
	return s, nil
}

// takeShares takes the people's shares of the root key from the backup that a new node begins with:
// the store will be under that key.
func (n *Node) takeShares(opt *keeper.ObtainOptions) error {
	if n.world.Memory || exists(n.checkFile()) {
		return nil // it has them, or began without the backup: those that it has open its store
	}
	f, err := os.Open(n.backupFile())
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	h, err := recovery.NewReader(f)
	if err != nil {
		return fmt.Errorf("%s: %w", n.backupFile(), err)
	}
	if h.ClusterID != n.cfg.Cluster.ID || h.Node != n.cfg.Node.ID {
		return fmt.Errorf("%s is of node %s of cluster %s, and this is node %s of cluster %s", n.backupFile(), h.Node, h.ClusterID, n.cfg.Node.ID, n.cfg.Cluster.ID)
	}
	if have, _ := os.ReadFile(n.sharesFile()); bytes.Equal(have, h.Shares) {
		return nil // the gate keeps what people have given since
	}
	if err := identity.WriteWhole(n.sharesFile(), h.Shares, 0o600); err != nil {
		return err
	}
	opt.Known, err = people.RootCheck(n.sharesFile())
	n.gate.Wait(opt.Known)
	return err
}

// obtainOptions returns what the data directory says of the root key.
func (n *Node) obtainOptions() (opt keeper.ObtainOptions, err error) {
	if n.world.Memory {
		return keeper.ObtainOptions{NewDirectory: true}, nil
	}
	check, err := keeper.ReadCheck(n.checkFile())
	switch {
	case err == nil:
		opt.Known = &check
	case !errors.Is(err, os.ErrNotExist):
		return opt, fmt.Errorf("node.data_dir: %w", err)
	}
	entries, err := os.ReadDir(n.storeDir())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return opt, fmt.Errorf("node.data_dir: %w", err)
	}
	opt.NewDirectory = len(entries) == 0 && !exists(n.backupFile())
	if opt.Known == nil && !opt.NewDirectory {
		// Else the keepers could give it another key, and the people would get shares of that
		// one in place of the only ones that open the store.
		opt.Known, err = people.RootCheck(n.sharesFile())
		return opt, err
	}
	if !opt.New() {
		return opt, nil
	}
	old, err := keeper.ReadCheck(filepath.Join(n.retiredDir(), filepath.Base(n.checkFile())))
	if opt.Retired = &old; err != nil {
		opt.Retired, err = people.RootCheck(filepath.Join(n.retiredDir(), filepath.Base(n.sharesFile())))
	}
	return opt, err
}

// remember stores the check of the root key for the next start, unless it is the known one.
// If the disk is full, it waits for room.
func (n *Node) remember(ctx context.Context, known *keeper.Check, c keeper.Check) error {
	if known != nil && *known == c {
		return nil
	}
	return n.withRoom(ctx, func() error {
		err := os.MkdirAll(n.cfg.Node.DataDir, 0o700)
		if err == nil {
			err = keeper.WriteCheck(n.checkFile(), c, n.sameDisk)
		}
		if errors.Is(err, syscall.ENOSPC) && known != nil && known.Value == c.Value {
			return nil // only the generation is newer, which the next start can store as well
		}
		if err != nil {
			return fmt.Errorf("node.data_dir: %w", err)
		}
		return nil
	})
}

// errOtherDisk keeps a node from writing its root key over the only files that open a store.
var errOtherDisk = errors.New("node.data_dir has the files of another root key now, as when a disk is mounted there too late. This node leaves them alone. Before you restart it, see \"A disk was not mounted\" in docs/OPERATIONS.md")

// sameDisk returns an error unless the data directory is new, or under the root key that this node has.
func (n *Node) sameDisk() error {
	if n.root == nil {
		return nil
	}
	now, err := n.obtainOptions()
	if err == nil && now.Known != nil && now.Known.Value != n.root.Check().Value {
		return errOtherDisk
	}
	return err
}

// roomRetry is the pause between two attempts while the disk is full.
const roomRetry = 10 * time.Second

// withRoom calls f, which writes to the data directory, and again while it fails because the disk is full.
func (n *Node) withRoom(ctx context.Context, f func() error) error {
	for {
		err := n.sameDisk()
		if err == nil {
			err = f()
		}
		if errors.Is(err, store.ErrFailed) || !errors.Is(err, store.ErrDiskFull) && !errors.Is(err, syscall.ENOSPC) { // room does not mend a store that has failed
			return err
		}
		n.log.Error("the disk is full; the node starts once there is room", "err", err)
		n.seal("the disk is full: " + err.Error())
		if !sleep.For(ctx, roomRetry) {
			return ctx.Err()
		}
	}
}

// damaged adds to the error of a store that cannot be used what to do about it. All nodes can
// have the same fault at once, for example after an upgrade. Then no other copy of the data
// exists.
func (n *Node) damaged(err error) error {
	if errors.Is(err, store.ErrVersion) {
		return fmt.Errorf("%w: nothing was changed; keep the directory, and start this node with the version of DSV that wrote it. If it never ran with another one, see \"A damaged disk\" in docs/OPERATIONS.md", err)
	}
	if errors.Is(err, store.ErrCorrupt) || errors.Is(err, store.ErrWrongKey) || errors.Is(err, state.ErrDamaged) {
		return fmt.Errorf("%w: only if `dsvctl nodes may-stop` says yes to this node, or \"A damaged disk\" in docs/OPERATIONS.md allows it, move %s away and start again: the node then reads the log "+
			"from its beginning and the others refill it. Do so with one node at a time, and keep what you moved until status shows no holes here", err, n.storeDir())
	}
	if errors.Is(err, store.ErrFailed) || errors.Is(err, syscall.EIO) {
		return fmt.Errorf("%w: look at the log of the kernel, and see \"A damaged disk\" in docs/OPERATIONS.md", err)
	}
	return err
}
