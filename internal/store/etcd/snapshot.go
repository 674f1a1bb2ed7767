package etcd

import (
	"bytes"
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

// snapshot implements driver.Snapshot with reads at one revision.
type snapshot struct {
	db       *database
	revision int64
	head     []byte
}

func (db *database) Snapshot(ctx context.Context) (driver.Snapshot, error) {
	response, err := db.client.Get(clientv3.WithRequireLeader(ctx), db.headKey)
	if err != nil {
		return nil, err
	}
	return &snapshot{db: db, revision: response.Header.Revision, head: valueIn(response)}, nil
}

// valueIn returns the first value of a response, which is nil only if there is none.
func valueIn(response *clientv3.GetResponse) []byte {
	if len(response.Kvs) == 0 {
		return nil
	}
	return append([]byte{}, response.Kvs[0].Value...)
}

// read asks any member, and involves the leader only if that member does not have the revision yet.
// It reads the head again, because a cluster that was restored meanwhile gives its revisions other contents.
func (s *snapshot) read(ctx context.Context, key []byte, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	at := clientv3.WithRev(s.revision)
	local := clientv3.WithSerializable()
	wanted := clientv3.OpGet(s.db.key(key), append(options, at, local)...)
	response, err := s.db.client.Txn(ctx).Then(clientv3.OpGet(s.db.headKey, at, local), wanted).Commit()
	if errors.Is(err, rpctypes.ErrFutureRev) {
		response, err = s.db.client.Txn(ctx).Then(clientv3.OpGet(s.db.headKey, at), wanted).Commit()
	}
	if err != nil {
		return nil, err
	}
	part := func(i int) *clientv3.GetResponse {
		return (*clientv3.GetResponse)(response.Responses[i].GetResponseRange())
	}
	if !bytes.Equal(valueIn(part(0)), s.head) {
		return nil, driver.ErrConflict
	}
	return part(1), nil
}

func (s *snapshot) Head() []byte { return s.head }

func (s *snapshot) Get(ctx context.Context, key []byte) ([]byte, error) {
	response, err := s.read(ctx, key)
	if err != nil {
		return nil, err
	}
	return valueIn(response), nil
}

func (s *snapshot) Scan(ctx context.Context, from, to []byte, limit int) ([]store.Row, error) {
	response, err := s.read(ctx, from, clientv3.WithRange(s.db.key(to)), clientv3.WithLimit(int64(limit)))
	if err != nil {
		return nil, err
	}
	rows := make([]store.Row, len(response.Kvs))
	for i, kv := range response.Kvs {
		rows[i] = store.Row{Key: bytes.TrimPrefix(kv.Key, []byte(s.db.prefix)), Value: kv.Value}
	}
	return rows, nil
}

func (s *snapshot) Count(ctx context.Context, from, to []byte) (int, error) {
	response, err := s.read(ctx, from, clientv3.WithRange(s.db.key(to)), clientv3.WithCountOnly())
	if err != nil {
		return 0, err
	}
	return int(response.Count), nil
}

func (s *snapshot) Close() {}
