package replica

import (
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// InheritedLimits returns the limits that a write to a namespace has to carry, as far as this node has applied them.
func (db *Database) InheritedLimits(ns dsv.Namespace) (*metapb.Limits, error) {
	return Read(db, func(tx store.Txn) (*metapb.Limits, error) { return meta.InheritedLimits(tx, db.partitions, ns) })
}

// CheckUnlocked returns an error with dsv.CodeLocked if a namespace is locked, as far as this node has applied the log.
func (db *Database) CheckUnlocked(ns dsv.Namespace) error {
	by, err := Read(db, func(tx store.Txn) (dsv.Namespace, error) { return meta.LockOver(tx, db.partitions, ns) })
	if err != nil || by.IsZero() {
		return err
	}
	detail := fmt.Sprintf("%s is locked, so nothing in or below it is destroyed or purged. "+
		"Delete instead, or first run dsvctl ns limits %[1]s --no-destroy=false", by)
	return &dsv.Error{Kind: dsv.KindDenied, Code: dsv.CodeLocked, Detail: detail, Err: auth.ErrExplained}
}

// LastVersion returns the number of a secret's last version here, or 0 if it has none or cannot be read.
func (db *Database) LastVersion(path dsv.Path) uint64 {
	p := cachedPartitionOf(path.NS, db.partitions)
	secret, _ := Read(db, func(tx store.Txn) (*metapb.SecretRow, error) {
		secret, _, err := meta.LookupSecret(tx, p, path)
		return secret, err
	})
	return secret.GetLastVersion()
}
