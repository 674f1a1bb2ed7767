package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/sealed"
	"github.com/dsvault/dsv/internal/store/state"
)

// saveFilesInterval is how soon a change of copiedFiles reaches the database.
const saveFilesInterval = 500 * time.Millisecond

// watchDatabase keeps the copies of the node's files up to date, and stops the node when its store fails.
func (n *Node) watchDatabase(ctx context.Context, o *openedParts) {
	var last lastError
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.database.Done():
			if errors.Is(o.database.Err(), store.ErrFailed) {
				n.fail(n.dir.withAdvice(o.database.Err()))
			}
			return
		case <-time.After(saveFilesInterval):
		}
		var err error
		o.savedFiles, err = n.backend.saveFiles(ctx, o.database, o.savedFiles)
		if last.set(err) {
			n.logger.Warn("the database has old copies of this node's files; this is tried again", "err", err)
		}
	}
}

func (o *openedParts) databaseUnreachable() bool {
	return o.database != nil && o.database.Unreachable() != nil
}

// detectDatabaseUnreachable returns a finding while the database does not respond. The finding omits the driver's
// error, which is only logged, because callers get the finding before they authenticate.
func (o *openedParts) detectDatabaseUnreachable() *health.Finding {
	if !o.databaseUnreachable() {
		return nil
	}
	return health.DatabaseUnreachable.Because(dsv.E(dsv.KindUnavailable, dsv.CodeNotReady,
		"the database of this node does not answer; use another node"))
}

// describeStore adds to info which driver and database server this node uses. The default, Badger, is omitted.
func (n *Node) describeStore(info *wire.Info) {
	if n.cfg.Store.Name() != config.Badger {
		info.Store = n.cfg.Store.Driver
	}
	if o := n.partsOrEmpty(); o.database != nil {
		info.StoreServer = o.database.Server()
		info.StoreUnreachable = o.databaseUnreachable()
	}
}

// needsStoreReopen reports whether a node that has failed with err can recover by restarting: its database was rolled
// back, or was unreachable at a step that cannot wait.
func needsStoreReopen(err error) bool {
	return errors.Is(err, sealed.ErrRolledBack) || errors.Is(err, store.ErrUnreachable)
}

// awaitKeepers delays a restart until the node can get its root key back.
func (n *Node) awaitKeepers(ctx context.Context) {
	if n.key.missingKeepers() > 0 {
		n.logger.Error(health.RootKeyAtRisk.Newf("this node starts again once enough keepers hold its root key").Error())
	}
	for sleep.For(ctx, time.Second) {
		if n.key.missingKeepers() <= 0 {
			return
		}
	}
}

// withDatabaseAdvice is withAdvice for a store in a database.
func withDatabaseAdvice(err error) error {
	switch {
	case errors.Is(err, sealed.ErrRolledBack):
		return health.DatabaseRolledBack.Newf("%w. This node starts again, and checks its shards", err)
	case errors.Is(err, sealed.ErrFenced):
		return health.StoreFenced.Newf("%w. Run only one process as this node", err)
	case errors.Is(err, store.ErrUnreachable):
		return health.DatabaseUnreachable.Newf("%w. This node starts again, and waits for it", err)
	case errors.Is(err, driver.ErrMisconfigured), errors.Is(err, sealed.ErrOtherOwner):
		return fmt.Errorf("%w. See docs/install/stores.md", err)
	case errors.Is(err, sealed.ErrOtherKey):
		return fmt.Errorf("%w than that of node.data_dir. They are unchanged: keep them, "+
			"and see docs/runbooks/database-away.md", err)
	case errors.Is(err, store.ErrCorrupt), errors.Is(err, state.ErrDamaged):
		return fmt.Errorf("%w: give this node an empty store, but only if `dsvctl nodes may-stop` says yes to it, "+
			"and one node at a time. See docs/runbooks/database-away.md", err)
	}
	return err
}
