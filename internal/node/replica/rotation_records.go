package replica

import (
	"context"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/attachment"
	"github.com/dsvault/dsv/internal/store"
)

// AttachedTo returns the secret to which the rotation record at path is attached, as tx sees it. It returns false if
// path is not an attached rotation record.
func (db *Database) AttachedTo(tx store.Txn, path dsv.Path) (dsv.Path, bool, error) {
	if _, may := db.rotationRecords.namespaces.Load(path.NS); !may {
		return dsv.Path{}, false, nil
	}
	labels, err := meta.LookupLabels(tx, cachedPartitionOf(path.NS, db.partitions), path)
	secret, isAttached := attachment.SecretOf(path, labels)
	return secret, isAttached, err
}

// rotationRecordIndex lists the namespaces that may have an attached rotation record, so that reads in other namespaces
// need not look up labels. A namespace is added before its row is committed, and stays until the node restarts. So the
// index covers whatever a store transaction can see.
type rotationRecordIndex struct{ namespaces sync.Map }

func (x *rotationRecordIndex) note(row store.Row) {
	if path, may := meta.MayAttach(row); may {
		x.namespaces.Store(path.NS, true)
	}
}

func (x *rotationRecordIndex) load(tx store.Txn, p dsv.Partition) error {
	return store.Scan(tx, meta.LabelsPrefix(p), func(row store.Row) error {
		x.note(row)
		return nil
	})
}

// indexingStore passes every written row to a rotationRecordIndex, whether it comes from a log record or from a
// checkpoint.
type indexingStore struct {
	store.Store
	index *rotationRecordIndex
}

func (s indexingStore) Begin(ctx context.Context, mode store.Mode) (store.Txn, error) {
	tx, err := s.Store.Begin(ctx, mode)
	if err != nil || mode == store.ReadOnly {
		return tx, err
	}
	return indexingTxn{tx, s.index}, nil
}

type indexingTxn struct {
	store.Txn
	index *rotationRecordIndex
}

func (t indexingTxn) Put(key, value []byte) error {
	t.index.note(store.Row{Key: key, Value: value})
	return t.Txn.Put(key, value)
}
