package replica

import (
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/attachment"
	"github.com/dsvault/dsv/internal/store"
)

// AttachedTo returns the secret to which the rotation record at path is attached, as tx sees it. It returns false if
// path is not an attached rotation record.
func (db *Database) AttachedTo(tx store.Txn, path dsv.Path) (dsv.Path, bool, error) {
	if !db.rotationRecords.mayHave(path.NS) {
		return dsv.Path{}, false, nil
	}
	labels, err := meta.LookupLabels(tx, cachedPartitionOf(path.NS, db.partitions), path)
	secret, isAttached := attachment.SecretOf(path, labels)
	return secret, isAttached, err
}

// rotationRecordIndex lists the namespaces that may have an attached rotation record, so that reads in other namespaces
// need not look up labels. A namespace stays until the node restarts.
//
// It covers whatever a store transaction can see: load adds the rows that are there at the start, such as those of a
// checkpoint, and applyDecision adds a namespace before it commits the label.
type rotationRecordIndex struct{ namespaces sync.Map }

func (x *rotationRecordIndex) add(ns dsv.Namespace) { x.namespaces.Store(ns, true) }

func (x *rotationRecordIndex) mayHave(ns dsv.Namespace) bool {
	_, may := x.namespaces.Load(ns)
	return may
}

func (x *rotationRecordIndex) load(tx store.Txn, p dsv.Partition) error {
	return meta.EachAttached(tx, p, func(path dsv.Path) { x.add(path.NS) })
}
