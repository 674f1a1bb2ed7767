package gateway

import (
	"context"
	"slices"
	"strings"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

const (
	// maxWatchedNamespaces is for how many namespaces a changeFinder keeps what their watchers share.
	maxWatchedNamespaces = 8192
	// maxFreeChanges is how many changes a watch looks up without waiting for its token's turn.
	maxFreeChanges = 1024
)

// changeFinder finds the changes of a namespace at a cost that does not grow with the namespace. The notifier and the
// index of expiries only say where to look: what is reported always comes from the secrets' rows.
type changeFinder struct {
	db         *replica.Database
	partitions *replica.Partitions
	notifier   *replica.Notifier
	secrets    *Secrets

	expiries    *lru.Cache[dsv.Namespace, cachedExpiry]
	beforeStart *lru.Cache[dsv.Namespace, int64] // the offset of the last change before this node's start
}

// cachedExpiry is a result of meta.NextExpiry. It holds until the next change of its namespace.
type cachedExpiry struct {
	lastChange int64
	after      int64
	next       int64
}

func newChangeFinder(cfg Config, secrets *Secrets) *changeFinder {
	f := &changeFinder{db: cfg.Database, partitions: cfg.Partitions, notifier: cfg.Notifier, secrets: secrets}
	f.expiries, _ = lru.New[dsv.Namespace, cachedExpiry](maxWatchedNamespaces) // It fails only without a size.
	f.beforeStart, _ = lru.New[dsv.Namespace, int64](maxWatchedNamespaces)
	return f
}

// nextExpiry is meta.NextExpiry for the applied state.
func (f *changeFinder) nextExpiry(ns dsv.Namespace, after int64) (int64, error) {
	lastChange := f.notifier.LastChange(ns) // This comes first, so that the snapshot is at least as new.
	cached, ok := f.expiries.Get(ns)
	if ok && cached.lastChange == lastChange && cached.after <= after && !meta.Expired(cached.next, after) {
		return cached.next, nil
	}
	next, err := replica.Read(f.db, func(tx store.Txn) (int64, error) {
		return meta.NextExpiry(tx, f.partitions.PartitionOf(ns), ns, after)
	})
	if err == nil {
		f.expiries.Add(ns, cachedExpiry{lastChange, after, next})
	}
	return next, err
}

// skipToStart returns the offset at which this node has started, if a namespace has no change between since and that.
// Otherwise it returns since. So the watchers that come to a restarted node share one scan.
func (f *changeFinder) skipToStart(ctx context.Context, ns dsv.Namespace, since int64) (int64, error) {
	p := f.partitions.PartitionOf(ns)
	start := f.notifier.StartOffset(p)
	if since >= start {
		return since, nil
	}
	release, err := f.secrets.acquireCPUQueue(ctx, "the watches of "+ns.String())
	if err != nil {
		return since, err
	}
	defer release()
	last, ok := f.beforeStart.Get(ns)
	if !ok {
		last, err = replica.Read(f.db, func(tx store.Txn) (int64, error) { return meta.LastChangeUpTo(tx, p, ns, start) })
		if err != nil {
			return since, err
		}
		f.beforeStart.Add(ns, last)
	}
	if last > since {
		return since, nil
	}
	return start, nil
}

// list is meta.List for a query of changes. It may lack those that this node has not published as applied. It scans the
// namespace only if the notifier does not remember back to q.Since.
func (f *changeFinder) list(
	ctx context.Context, tx store.Txn, s *Session, q meta.ListQuery,
) (_ []meta.Listed, more bool, _ error) {
	p := f.partitions.PartitionOf(q.NS)
	keys, complete := f.notifier.ChangedKeys(q.NS, q.Since)
	if !complete {
		return meta.List(tx, p, q)
	}
	if q.ExpiredAfter != 0 {
		expired, err := meta.ExpiredKeys(tx, p, q.NS, q.ExpiredAfter, q.Now)
		if err != nil {
			return nil, false, err
		}
		keys = append(keys, expired...)
	}
	keys = slices.DeleteFunc(keys, func(key dsv.Key) bool { return !strings.HasPrefix(key.String(), q.Prefix) || q.Hides(key) })
	if len(keys) > maxFreeChanges {
		release, err := f.secrets.acquireCPUQueue(ctx, s.Caller.Account+" large changes")
		if err != nil {
			return nil, false, err
		}
		defer release()
	}
	return meta.ListAmong(tx, p, q, keys)
}
