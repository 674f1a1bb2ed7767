package hook

import (
	"bytes"

	"github.com/dsvault/dsv"
)

// ValueSealed shows a value with its new data key and the shares of that key.
func ValueSealed(value, key []byte, keyShares [][]byte) {
	if Enabled && handlers.ValueSealed != nil {
		handlers.ValueSealed(value, key, keyShares)
	}
}

// ShareMasked shows a helper's weighted key share before and after masking, and the secrets behind the masks.
func ShareMasked(set dsv.ShareSet, helpers int, unmasked, masked []byte, secrets map[int][]byte) {
	if Enabled && handlers.ShareMasked != nil {
		handlers.ShareMasked(set, helpers, unmasked, masked, secrets)
	}
}

// ShardEncrypted shows a shard that this node encrypts for its store.
func ShardEncrypted(shard []byte) {
	if Enabled && handlers.ShardEncrypted != nil {
		handlers.ShardEncrypted(shard)
	}
}

// MessageReceived shows the bytes of a message, and the proto.Message into which they will be decoded.
func MessageReceived(encoded []byte, message any) {
	if Enabled && handlers.MessageReceived != nil {
		handlers.MessageReceived(encoded, message)
	}
}

// RecordAppended shows the body of a log record that is handed to the log.
func RecordAppended(p dsv.Partition, body []byte) {
	if Enabled && handlers.RecordAppended != nil {
		handlers.RecordAppended(p, body)
	}
}

// BeforeRecord shows a commitlog.Record that is about to be applied in a store.Txn.
func BeforeRecord(tx any, logScope string, record any) {
	if Enabled && handlers.BeforeRecord != nil {
		handlers.BeforeRecord(tx, logScope, record)
	}
}

// AfterRecord shows a commitlog.Record that was applied in a store.Txn, and its meta.Effects.
func AfterRecord(tx, record, effects any) {
	if Enabled && handlers.AfterRecord != nil {
		handlers.AfterRecord(tx, record, effects)
	}
}

// RowPut shows a row that is put into Badger.
func RowPut(key, value []byte) {
	if Enabled && handlers.RowPut != nil {
		handlers.RowPut(key, value)
	}
}

// StoreCommitted reports that a commit in Badger has become visible.
func StoreCommitted() {
	if Enabled && handlers.StoreCommitted != nil {
		handlers.StoreCommitted()
	}
}

// SnapshotDropped reports that this node drops its snapshot of a partition.
func SnapshotDropped() {
	if Enabled && handlers.SnapshotDropped != nil {
		handlers.SnapshotDropped()
	}
}

// Clone copies bytes that will have changed when an observer gets them. It returns nil unless Enabled is true.
func Clone(b []byte) []byte {
	if Enabled {
		return bytes.Clone(b)
	}
	return nil
}
