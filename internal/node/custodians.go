package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/recovery"
)

// custodians keeps the key custodians' shares of the root key up to date. With those shares the custodians unseal a
// node whose keepers have lost theirs. The shares are stored encrypted next to the store, and are part of its backups.
type custodians struct {
	cluster   string
	node      dsv.NodeID
	groupFile string // keys.people: the custodians' public keys; may be empty
	dir       *dataDir
	gate      *custodian.Gate // accepts the shares that custodians submit
	logger    *slog.Logger

	group   atomic.Value           // a string, see activeGroup
	shares  atomic.Pointer[[]byte] // the content of the share file at the last refresh, or nil
	renewal lastError
}

func newCustodians(cfg config.Config, dir *dataDir, keepers *keeper.Client, log *slog.Logger) *custodians {
	return &custodians{
		cluster:   cfg.Cluster.ID,
		node:      cfg.Node.ID,
		groupFile: cfg.Keys.Custodians,
		dir:       dir,
		gate:      &custodian.Gate{File: dir.sharesFile(), Cluster: cfg.Cluster.ID, Keepers: keepers, Log: log},
		logger:    log,
	}
}

// activeGroup returns which custodians can unseal the node, in the form of dsv.MemberStatus.People. It is empty
// before the first refresh.
func (c *custodians) activeGroup() string {
	group, _ := c.group.Load().(string)
	return group
}

// importShares copies the shares out of the backup from which a new node restores, since the store will be under
// that backup's root key. It makes opt and the gate expect that key. Without such a backup it does nothing.
func (c *custodians) importShares(opt *keeper.ObtainOptions) error {
	if c.dir.memory || exists(c.dir.checkFile()) {
		return nil // The node has a root key, and its own shares are the ones that decrypt its store.
	}
	backup := c.dir.backupFile()
	f, err := os.Open(backup)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	header, err := recovery.NewReader(f)
	if err != nil {
		return fmt.Errorf("%s: %w", backup, err)
	}
	if header.ClusterID != c.cluster || header.Node != c.node {
		return fmt.Errorf("%s is of node %s of cluster %s, and this is node %s of cluster %s",
			backup, header.Node, header.ClusterID, c.node, c.cluster)
	}

	have, _ := os.ReadFile(c.dir.sharesFile())
	if bytes.Equal(have, header.Shares) {
		return nil // A second import would make the gate forget the shares submitted since the first.
	}
	if err := identity.WriteAtomic(c.dir.sharesFile(), header.Shares, 0o600); err != nil {
		return err
	}
	opt.Known, err = custodian.RootCheck(c.dir.sharesFile())
	c.gate.StartAccepting(opt.Known)
	return err
}

// exportShares returns the shares for a backup. It fails if no group of custodians could decrypt the backup with them.
func (c *custodians) exportShares() ([]byte, error) {
	shares, err := custodian.ReadShareFile(c.dir.sharesFile())
	if errors.Is(c.dir.checkSameDisk(), errOtherDisk) {
		return nil, errOtherDisk
	}
	if err == nil && c.activeGroup() == dsv.Nobody {
		return nil, errors.New("the node has too few key custodians: dsvctl status says what to do")
	}
	return shares, err
}

// issueShares writes the shares of root before the node serves. known is the check of the root key that the data
// directory has stored. If known is nil, the shares are required, since nothing else could unseal the node: issueShares
// then waits for room on the disk, and returns any other failure.
func (c *custodians) issueShares(ctx context.Context, known *keeper.Check, root *keeper.Root) error {
	switch {
	case c.dir.memory:
		return nil
	case c.groupFile == "":
		c.logger.Warn("keys.people is not set: when no keeper has the root key, " +
			"only people who got shares earlier can open this node")
	case known == nil:
		if err := c.dir.retryWhileFull(ctx, func() error { return c.renew(root) }); err != nil {
			return err
		}
	}
	c.refresh(root)
	return nil
}

// refresh calls renew, and records the outcome for status. It logs a lasting failure once.
func (c *custodians) refresh(root *keeper.Root) {
	err := c.renew(root)
	if c.renewal.set(err) {
		c.logger.Error("the key custodians' shares of the root key are not renewed; this is tried again", "err", err)
	}
	c.group.Store(custodian.ActiveGroup(c.dir.sharesFile(), root))
	if shares, err := custodian.ReadShareFile(c.dir.sharesFile()); err == nil {
		c.shares.Store(&shares)
	}
}

// renew writes new shares of root, unless the present ones are for the group in groupFile.
func (c *custodians) renew(root *keeper.Root) error {
	if c.groupFile == "" {
		return nil
	}
	group, err := config.ReadCustodians(c.groupFile)
	if err != nil {
		return err
	}
	if err := c.dir.create(); err != nil {
		return err
	}
	written, err := custodian.WriteShares(c.dir.sharesFile(), c.cluster, c.node, root, group, c.dir.checkSameDisk)
	if written && err == nil {
		c.logger.Info("the key custodians have shares of the root key",
			"needed", group.Threshold, "people", len(group.Custodians), "file", c.dir.sharesFile())
	}
	return err
}
