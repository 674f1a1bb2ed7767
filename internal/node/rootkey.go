package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"syscall"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/keeper"
)

// rootKey collects a node's root key from its keepers, keeps them supplied with shares of it, and rotates it.
type rootKey struct {
	node   dsv.NodeID
	dir    *dataDir
	logger *slog.Logger

	keepers      *keeper.Client
	startKeepers dsv.KeeperSet                 // in the configuration with which the node started
	fileKeepers  atomic.Pointer[dsv.KeeperSet] // in the configuration file now

	root     *keeper.Root // nil before collect has succeeded
	rotating atomic.Bool  // the node is about to give up its store for a new key
}

// newRootKey prepares a client of the active keepers: those of the last reshare, or else the configured ones. It sets
// the keepers and the threshold in client itself, and opens no connection.
func newRootKey(dir *dataDir, configured dsv.KeeperSet, client keeper.ClientConfig) (*rootKey, error) {
	k := &rootKey{node: client.Node, dir: dir, logger: client.Logger, startKeepers: configured}
	k.setFileKeepers(configured)
	active, err := k.readKeepers()
	if err != nil {
		return nil, err
	}
	client.Keepers = active.Keepers
	client.Threshold = active.Threshold
	k.keepers, err = keeper.NewClient(client)
	if err != nil {
		return nil, err
	}
	return k, nil
}

// collect waits until the keepers or the custodians have supplied the key, or creates one for a new node, in which case
// fresh is true. The key stays valid until wipe.
func (k *rootKey) collect(ctx context.Context, opt keeper.ObtainOptions) (root *keeper.Root, fresh bool, err error) {
	if k.fileDiffers() {
		k.logger.Warn("the configuration file names other keepers than those in force, which this file has: "+
			"delete it if they are not yours, and start again", "file", k.dir.keepersFile())
	}
	root, fresh, err = k.keepers.Obtain(ctx, opt)
	if err != nil {
		return nil, false, err
	}
	k.root = root
	k.dir.setRootKey(root.Check())
	return root, fresh, nil
}

// saveCheck stores the check of the key for the next start, unless it equals known, which is stored already. If the
// disk is full, it waits for room.
func (k *rootKey) saveCheck(ctx context.Context, known *keeper.Check, check keeper.Check) error {
	if known != nil && *known == check {
		return nil
	}
	sameKey := known != nil && known.Value == check.Value
	return k.dir.retryWhileFull(ctx, func() error {
		err := k.dir.create()
		if err == nil {
			err = keeper.WriteCheck(k.dir.checkFile(), check, k.dir.checkSameDisk)
		}
		if sameKey && errors.Is(err, syscall.ENOSPC) {
			return nil // Only the generation is newer, and the next start can store that as well.
		}
		if err != nil {
			return fmt.Errorf("node.data_dir: %w", err)
		}
		return nil
	})
}

// id returns the key as dsv.MemberStatus.RootKey names it. It must be called after collect has succeeded.
func (k *rootKey) id() string {
	check := k.root.Check()
	return fmt.Sprintf("%x", check.Value[:8])
}

// wipe erases the key from memory. Nothing may use the key any more.
func (k *rootKey) wipe() {
	if k.root != nil {
		k.root.Wipe()
	}
}
