package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/sealed"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// databaseConnectTimeout bounds one attempt to connect to a database and check its settings.
	databaseConnectTimeout = 30 * time.Second
	// databaseRetryInterval is the wait after a database operation has failed.
	databaseRetryInterval = 2 * time.Second
)

// backend opens the store that store.driver names, and removes the stores that the node had before.
type backend struct {
	connect driver.Open // nil for Badger and memory
	drivers map[string]driver.Open
	client  driver.Config
	owner   string
	dir     *dataDir
	seal    *seal
	logger  *slog.Logger
}

// newBackend returns the backend that the configuration names. It does not contact a database.
func (n *Node) newBackend() (*backend, error) {
	name := n.cfg.Store.Name()
	b := &backend{
		connect: n.env.Drivers[name],
		drivers: n.env.Drivers,
		client:  n.creds.database,
		owner:   fmt.Sprintf("%s of cluster %s", n.cfg.Node.ID, n.cfg.Cluster.ID),
		dir:     n.dir,
		seal:    &n.seal,
		logger:  n.logger,
	}
	b.client.Dir = n.dir.sqliteDir()
	builtIn := name == config.Badger || name == config.Memory
	if b.connect == nil && !builtIn {
		return nil, dsv.Invalid("store.driver", name+" needs a node of `dsvnode serve`")
	}
	return b, nil
}

// String returns the location of the store, worded to follow "in".
func (b *backend) String() string {
	switch {
	case b.dir.store.OnServer():
		return fmt.Sprintf("%s on %s at %s", b.client.Namespace, b.dir.store.Driver, b.client.Addresses[0])
	case b.dir.store.Driver == config.Memory:
		return "memory"
	}
	return b.dir.localStore()
}

// open sets o.store, and also o.database if the store is in a database. It waits while the database is unreachable or
// the disk is full.
func (b *backend) open(ctx context.Context, root *keeper.Root, o *openedParts) (err error) {
	if b.connect == nil {
		o.store, err = b.dir.openStore(ctx, root)
		if err == nil && !b.dir.memory && exists(b.dir.cleanMarkFile()) {
			err = sealed.RemoveCleanMark(b.dir.cleanMarkFile())
		}
		return err
	}
	opt := sealed.Options{
		Owner:         b.owner,
		EncryptionKey: root.Derive("sealed store"),
		Rotating:      exists(b.dir.retiredDir()),
		CleanMark:     b.dir.cleanMarkFile(),
		Repairable:    state.ShardRows,
		HasRoom:       b.dir.hasRoom,
		Logger:        b.logger,
	}
	defer opt.EncryptionKey.Wipe()
	err = b.withDatabase(ctx, func(db driver.DB) (err error) {
		o.database, err = sealed.Open(ctx, db, opt)
		return err
	})
	if err != nil {
		return err
	}
	o.store = o.database
	if !o.store.Intact() {
		b.logger.Warn("no note of a clean stop fits the database, so this node takes a new store id and checks its shards")
	}
	o.savedFiles, err = b.saveFiles(ctx, o.database, nil)
	return err
}

// withDatabase connects and calls use, which takes ownership of the connection. It retries both after transient errors.
func (b *backend) withDatabase(ctx context.Context, use func(driver.DB) error) error {
	var last lastError
	for {
		if err := b.dir.checkSameDisk(); err != nil {
			return err
		}
		attempt, cancel := context.WithTimeout(ctx, databaseConnectTimeout)
		db, err := b.connect(attempt, b.client)
		cancel()
		if err == nil {
			err = use(db)
		}
		if err == nil || needsOperator(err) {
			return err
		}
		finding := health.DatabaseUnreachable.Newf("waiting for the store in %s: %w", b, err).WithNext(health.CheckDatabaseLogin)
		b.seal.setCause(finding)
		if last.set(finding) {
			b.logger.Error(finding.Error())
		}
		if !sleep.For(ctx, databaseRetryInterval) {
			return ctx.Err()
		}
	}
}

// needsOperator reports whether a node should refuse to start after an error of its database.
func needsOperator(err error) bool {
	unreadable := errors.Is(err, store.ErrVersion) || errors.Is(err, store.ErrCorrupt)
	foreign := errors.Is(err, sealed.ErrOtherOwner) || errors.Is(err, sealed.ErrOtherKey)
	return unreadable || foreign || errors.Is(err, driver.ErrMisconfigured)
}

// dropOldStores waits until the replica has all its shards. Then it deletes the stores of other drivers in the data
// directory, the rows in earlier databases, and the database's rows under other root keys. A node in memory deletes
// nothing. It returns nil if ctx ends first.
func (b *backend) dropOldStores(ctx context.Context, o *openedParts) error {
	dirs := b.dir.oldStores()
	if len(dirs) == 0 && len(o.servers.Old) == 0 && o.database == nil {
		return nil
	}
	if !awaitRepair(ctx, o.rep) {
		return nil
	}
	var last lastError
	for o.database != nil {
		err := o.database.DropOtherKeys(ctx)
		if err == nil {
			break
		}
		if !sleep.For(ctx, databaseRetryInterval) {
			return nil
		}
		if last.set(err) {
			b.logger.Warn("the rows under earlier root keys are not deleted yet; this is tried again", "err", err)
		}
	}
	if !b.dir.containsStore(o) {
		return nil
	}
	for _, dir := range dirs {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
		b.logger.Info("the store has all its shards, and that of the earlier driver is deleted", "dir", dir)
	}
	return b.dropOldServers(ctx, o.servers)
}

// awaitRepair waits until rep has all its shards, and reports false if ctx ends before.
func awaitRepair(ctx context.Context, rep *replica.Replica) bool {
	for !isRepaired(rep) {
		if !sleep.For(ctx, 100*time.Millisecond) {
			return false
		}
	}
	return true
}

// containsStore reports whether the directory still belongs to the open store. If not, an old store in it may be the
// only good one of this node, and must not be deleted.
func (d *dataDir) containsStore(o *openedParts) bool {
	return d.checkSameDisk() == nil && !o.store.Gone()
}
