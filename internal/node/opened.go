package node

import (
	"cmp"
	"errors"
	"log/slog"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/holder"
	"github.com/dsvault/dsv/internal/node/login"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/sealed"
)

// openedParts has the parts of a node that need its root key.
type openedParts struct {
	shardCipherKey, backupKey dsv.Secret

	database   *sealed.Store // the same as store if that is in an external database; nil with Badger
	savedFiles fileCopies    // the database's copies of copiedFiles
	servers    serverStores  // the databases that have rows of this node

	store      store.Backend
	log        *commitlog.Log
	rep        *replica.Replica
	logins     *login.Service
	holder     *holder.Holder
	runner     *txn.Runner
	repair     *repair.Repairer
	status     *status.Reporter
	gateway    *gateway.Gateway
	apiGateway *api.Gateway // gateway, as the API takes it
}

// partsOrEmpty returns the opened parts. All fields are nil before the store is open.
func (n *Node) partsOrEmpty() *openedParts { return cmp.Or(n.opened.Load(), &openedParts{}) }

// Gateway returns the part that serves requests, or nil before Ready. It is for tests.
func (n *Node) Gateway() *gateway.Gateway { return n.partsOrEmpty().gateway }

// Reporter returns the part that reports the cluster's status, or nil before Ready. It does not authorize its callers.
func (n *Node) Reporter() *status.Reporter { return n.partsOrEmpty().status }

// Logins returns the service for passes and child tokens, or nil before Ready. It is for tests.
func (n *Node) Logins() *login.Service { return n.partsOrEmpty().logins }

// Holder returns the part that decides who gets or stages a shard, or nil before the store is open. It is for tests.
func (n *Node) Holder() *holder.Holder { return n.partsOrEmpty().holder }

// Replica returns this node's copy of the data, nil before the store is open.
func (n *Node) Replica() *replica.Replica { return n.partsOrEmpty().rep }

// close closes the parts that exist, the store last, and wipes the keys. It also logs its error.
func (o *openedParts) close(logger *slog.Logger) (err error) {
	if o.repair != nil { // The runner is made together with it.
		o.repair.Close()
		o.runner.Close()
	}
	if o.logins != nil {
		o.logins.Close()
	}
	if o.rep != nil {
		o.rep.Close()
	}
	err = o.log.Close() // Close accepts nil.
	if o.store != nil {
		err = errors.Join(err, o.store.Close())
	}
	o.shardCipherKey.Wipe()
	o.backupKey.Wipe()
	if err != nil {
		logger.Warn("close", "err", err)
	}
	return err
}
