package hook

import (
	"crypto/tls"
	"os"
)

// Limit names a size or a duration that a test lowers, to save room or to reach a rare case sooner.
type Limit int

// These are the limits that Override knows.
const (
	Ballast         Limit = iota // bytes of disk space that a store reserves
	MemTableSize                 // bytes of Badger's memtable
	WALFull                      // bytes from which Badger may begin its next write-ahead log
	ClearBatch                   // destroyed versions whose shards one store transaction removes
	CheckpointStall              // how long a checkpoint may make no progress
)

// Override returns value, or what a test has in its place.
func Override[T ~int | ~int64](l Limit, value T) T {
	if Enabled && handlers.Override != nil {
		return T(handlers.Override(l, int64(value)))
	}
	return value
}

// WrapApplyTxn returns tx, the store.Txn in which log records are applied, or a test's wrapper around it.
func WrapApplyTxn[T any](tx T) T {
	if Enabled && handlers.WrapApplyTxn != nil {
		return handlers.WrapApplyTxn(tx).(T)
	}
	return tx
}

// WrapFsync returns fsync, which syncs a write-ahead log, or what a test has in its place.
func WrapFsync(fsync func(*os.File) error) func(*os.File) error {
	if Enabled && handlers.WrapFsync != nil {
		return handlers.WrapFsync(fsync)
	}
	return fsync
}

// WrapTLS returns conf, which serves the API or one end of a link between nodes, or a test's copy with a key log.
func WrapTLS(conf *tls.Config) *tls.Config {
	if Enabled && handlers.WrapTLS != nil {
		return handlers.WrapTLS(conf)
	}
	return conf
}

// StoreLocationID returns id, which identifies the files of a store, or what a test has in its place.
func StoreLocationID(id string) string {
	if Enabled && handlers.StoreLocationID != nil {
		return handlers.StoreLocationID(id)
	}
	return id
}

// DiskFull reports whether a test pretends that the disk has no room.
func DiskFull() bool { return Enabled && handlers.DiskFull != nil && handlers.DiskFull() }

// CloseOnFullDisk reports whether a test wants Badger closed even on a full disk, because no process ends to stop it.
func CloseOnFullDisk() bool { return Enabled && handlers.CloseOnFullDisk }

// SkipRepairScan reports whether a test wants no repairs but those that reads ask for.
func SkipRepairScan() bool { return Enabled && handlers.SkipRepairScan }

// ShowNewestDigest reports whether a test wants the status to have the digest after the newest log record.
func ShowNewestDigest() bool { return Enabled && handlers.ShowNewestDigest }
