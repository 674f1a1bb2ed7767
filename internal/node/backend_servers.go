package node

// After a move to another store, the configuration no longer names the old database. So the data directory remembers
// each database server that has rows of this node, until the node has deleted them.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/dsvault/dsv/internal/base/yamlfile"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/store/sealed"
)

// serverStore is a store on a database server. It names the files of the credentials, and has no secret.
type serverStore struct {
	Store    config.StoreConfig `yaml:"store"`    // with its namespace
	Location string             `yaml:"location"` // see sealed.Erase
}

func (s serverStore) String() string {
	return fmt.Sprintf("%s on %s at %s", s.Store.Namespace, s.Store.Driver, s.Store.Addresses[0])
}

func (s serverStore) isSamePlace(other serverStore) bool {
	return s.isSameServer(other) && s.Store.Database == other.Store.Database && s.Store.Namespace == other.Store.Namespace
}

func (s serverStore) isSameServer(other serverStore) bool {
	return s.Store.Driver == other.Store.Driver && slices.Equal(s.Store.Addresses, other.Store.Addresses)
}

// serverStores is the content of dataDir.serversFile.
type serverStores struct {
	Current serverStore   `yaml:"current"` // zero if the store is not on a server
	Old     []serverStore `yaml:"old,omitempty"`
}

// noteServers sets o.servers, once the store is open. A node starts even if it cannot save them, as on a full disk.
func (b *backend) noteServers(o *openedParts) {
	if b.dir.storeInMemory() {
		return
	}
	var was serverStores
	err := new(yamlfile.Decoder).Read(b.dir.serversFile(), &was)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		b.logger.Warn("this node does not know its earlier databases, so drop its rows there yourself", "err", err)
		was = serverStores{}
	}
	var now serverStore
	if b.dir.store.OnServer() {
		now = serverStore{b.dir.store, o.database.LocationID()}
		now.Store.Namespace = b.client.Namespace
	}
	// Rows in an unknown place are those of the last one, under another address or as a copy. If that is a replica, it
	// would repeat their deletion.
	isCopy := now.Store.OnServer() && !o.database.BeganEmpty() && !slices.ContainsFunc(was.Old, now.isSamePlace)
	if !isCopy {
		was.Old = append(was.Old, was.Current)
	}
	o.servers = serverStores{now, slices.DeleteFunc(was.Old, func(s serverStore) bool {
		return len(s.Store.Addresses) == 0 || s.isSamePlace(now)
	})}
	if now.Store.OnServer() || len(o.servers.Old) > 0 {
		if err := b.saveServers(o.servers); err != nil {
			b.logger.Warn("this node will not delete its rows in the database after a move to another store", "err", err)
		}
	}
}

func (b *backend) saveServers(servers serverStores) error {
	text, err := yamlfile.Marshal(servers)
	if err := errors.Join(err, b.dir.checkSameDisk()); err != nil {
		return err
	}
	return identity.WriteAtomic(b.dir.serversFile(), text, 0o600)
}

// dropOldServers deletes the node's rows in its earlier databases, and forgets those. It returns nil if ctx ends first.
func (b *backend) dropOldServers(ctx context.Context, servers serverStores) error {
	left := serverStores{Current: servers.Current}
	var errs []error
	for _, old := range servers.Old {
		switch err := b.erase(ctx, old, servers.Current); {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			b.logger.Info("the store has all its shards, and the rows in the earlier database are deleted", "store", old.String())
		case errors.Is(err, sealed.ErrReopened):
			b.logger.Warn("the earlier database is left as it is", "store", old.String(), "err", err)
		default:
			left.Old = append(left.Old, old)
			errs = append(errs, fmt.Errorf("%s, which is noted in %s: %w", old, b.dir.serversFile(), err))
		}
	}
	if len(left.Old) < len(servers.Old) {
		errs = append(errs, b.saveServers(left))
	}
	return errors.Join(errs...)
}

func (b *backend) erase(ctx context.Context, old, current serverStore) error {
	sharesPassword := old.Store.PasswordFile != "" && old.Store.PasswordFile == current.Store.PasswordFile
	if sharesPassword && !old.isSameServer(current) {
		return errors.New("its password file now belongs to another server, whose password it must not get")
	}
	client, _, err := (&config.Config{Store: old.Store}).StoreClient()
	if err != nil {
		return err
	}
	connect := b.drivers[old.Store.Driver]
	if connect == nil {
		return errors.New("this program lacks its driver")
	}
	attempt, cancel := context.WithTimeout(ctx, databaseConnectTimeout)
	defer cancel()
	db, err := connect(attempt, client)
	if err != nil {
		return err
	}
	defer db.Close()
	return sealed.Erase(ctx, db, b.owner, old.Location)
}
