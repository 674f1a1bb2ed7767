package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// CheckUnlocked returns an error with dsv.CodeLocked if a namespace is locked, as far as this node has applied the log.
func (s *Shards) CheckUnlocked(ns dsv.Namespace) error {
	by, err := Read(s.db, func(tx store.Txn) (dsv.Namespace, error) { return meta.LockOver(tx, len(s.staged), ns) })
	if err != nil || by.IsZero() {
		return err
	}
	detail := fmt.Sprintf("%s is locked, so nothing in or below it is destroyed or purged. "+
		"Delete instead, or first run dsvctl ns limits %[1]s --no-destroy=false", by)
	return &dsv.Error{Kind: dsv.KindDenied, Code: dsv.CodeLocked, Detail: detail, Err: auth.ErrExplained}
}

// checkLock refuses a destroy or purge in a locked namespace. A staged change of limits may set or lift a lock, and may
// be acknowledged already, so nothing is destroyed before that change is decided here.
func (s *Shards) checkLock(ctx context.Context, q PrepareRequest) error {
	destroys := func(op *metapb.Op) bool { return meta.Destroys(op.GetKind()) }
	if !slices.ContainsFunc(q.Msg.GetOps(), destroys) {
		return nil
	}
	deadline := time.Now().Add(catchUpTimeout)
	for slices.ContainsFunc(meta.Lineage(q.NS), s.limitsStaged) {
		s.partitions.demand.note()
		if time.Now().After(deadline) || !sleep.For(ctx, limitsPollInterval) {
			return ErrLimits
		}
	}
	return s.CheckUnlocked(q.NS)
}
