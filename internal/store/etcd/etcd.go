// Package etcd is the store's driver for etcd. A namespace is the prefix /NAMESPACE/.
package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

type database struct {
	client  *clientv3.Client
	prefix  string
	headKey string
	server  string
}

// Open implements driver.Open.
func Open(ctx context.Context, cfg driver.Config) (driver.DB, error) {
	prefix := "/" + cfg.Namespace + "/"
	db := &database{prefix: prefix, headKey: prefix + driver.HeadKey}
	var err error
	db.server, err = checkMembers(ctx, cfg, db.headKey)
	if err != nil {
		return nil, err
	}
	db.client, err = connect(cfg, newHostTLS(cfg), cfg.Addresses...)
	if err != nil {
		return nil, err
	}
	return db, nil
}

func (db *database) key(key []byte) string { return db.prefix + string(key) }

func (db *database) Server() string { return db.server }

func (db *database) Close() error { return db.client.Close() }

func (db *database) Get(ctx context.Context, keys [][]byte) ([]store.Row, error) {
	ops := lists.Map(keys, func(key []byte) clientv3.Op { return clientv3.OpGet(db.key(key)) })
	response, err := db.client.Txn(clientv3.WithRequireLeader(ctx)).Then(ops...).Commit()
	if err != nil {
		return nil, err
	}
	rows := make([]store.Row, 0, len(keys))
	for i, part := range response.Responses {
		for _, kv := range part.GetResponseRange().Kvs {
			rows = append(rows, store.Row{Key: keys[i], Value: kv.Value})
		}
	}
	return rows, nil
}

func (db *database) Commit(ctx context.Context, old, head []byte, rows []store.Row) error {
	expected := clientv3.Compare(clientv3.Value(db.headKey), "=", string(old))
	if old == nil {
		expected = clientv3.Compare(clientv3.CreateRevision(db.headKey), "=", 0)
	}
	ops := make([]clientv3.Op, 0, 1+len(rows))
	ops = append(ops, clientv3.OpPut(db.headKey, string(head))) // Watch expects the head first.
	for _, row := range rows {
		if row.Value == nil {
			ops = append(ops, clientv3.OpDelete(db.key(row.Key)))
		} else {
			ops = append(ops, clientv3.OpPut(db.key(row.Key), string(row.Value)))
		}
	}
	response, err := db.client.Txn(ctx).If(expected).Then(ops...).Commit()
	if err == nil && !response.Succeeded {
		return driver.ErrConflict
	}
	if errors.Is(err, rpctypes.ErrNoSpace) {
		return fmt.Errorf("%w: %w", store.ErrDiskFull, err)
	}
	return err
}

// Watch recognizes the revisions that Commit has made by their write of the head.
func (db *database) Watch(ctx context.Context, changed func()) error {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	var committed int64
	for response := range db.client.Watch(ctx, db.prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify()) {
		if err := response.Err(); err != nil {
			return err
		}
		foreign := false
		for _, event := range response.Events {
			if string(event.Kv.Key) == db.headKey {
				committed = event.Kv.ModRevision
			}
			foreign = foreign || event.Kv.ModRevision != committed
		}
		if foreign || response.Created {
			changed()
		}
	}
	return cmp.Or(ctx.Err(), errors.New("etcd has ended the watch"))
}
