package gateway

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// WatchTree is Watch for a namespace and all below it, or with "" for all namespaces. These lie in all partitions, so
// it takes a cursor instead of an offset. If cursor is empty, it returns the current cursor at once.
func (wt *Watcher) WatchTree(ctx context.Context, s *Session, below, cursor string) (dsv.TreeChanges, error) {
	tree, err := auth.ParsePrefix(below)
	if err != nil {
		return dsv.TreeChanges{}, err
	}
	w := &treeWatch{watcher: wt, session: s, access: Access{Scope: ScopeTree, Verbs: auth.Watch, Tree: tree}}
	if err := s.Authorize(w.access); err != nil {
		return dsv.TreeChanges{}, err
	}
	if err := wt.freshness.CheckIsolation(); err != nil {
		return dsv.TreeChanges{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, wt.timeout)
	defer cancel()
	if cursor == "" {
		err = w.begin(ctx)
	} else if err = w.resume(ctx, cursor); err == nil {
		err = w.wait(ctx)
	}
	if err != nil {
		return dsv.TreeChanges{}, err
	}
	return w.response(ctx)
}

// treeWatch is one request of WatchTree.
type treeWatch struct {
	watcher *Watcher
	session *Session
	access  Access

	cursor     request.TreeCursor
	nextExpiry []int64 // in the tree, by partition; 0 before the first scan
	changes    []treeChange
}

type treeChange struct {
	ns dsv.Namespace
	meta.Listed
	cause dsv.LastChange // zero unless the caller may see the history
}

// begin sets the cursor to the end of the log. A node that pulls log records from peers begins at what it has applied,
// and so may also report a change from just before the request.
func (w *treeWatch) begin(ctx context.Context) error {
	w.cursor = request.TreeCursor{AsOf: time.Now().UnixMicro(), First: w.watcher.log.FirstOffset()}
	ends := w.watcher.log.Ends(ctx)
	for p := range dsv.Partition(w.watcher.partitions.Count()) {
		if err := w.watcher.health.CanRead(p); err != nil {
			return err
		}
		if err := w.watcher.secrets.waitLogEnd(ctx, p, ends); err != nil && !w.watcher.freshness.Pulling(p) {
			return err
		}
		w.cursor.Offsets = append(w.cursor.Offsets, w.watcher.partitions.Applied(p))
	}
	return nil
}

// resume waits until this node has reached a cursor, which another node may have returned.
func (w *treeWatch) resume(ctx context.Context, cursor string) (err error) {
	if w.cursor, err = request.ParseTreeCursor(cursor, w.watcher.partitions.Count()); err != nil {
		return err
	}
	if w.cursor.First < w.watcher.log.FirstOffset() {
		return errPositionGone
	}
	for p, offset := range w.cursor.Offsets {
		from := dsv.Position{Partition: dsv.Partition(p), Offset: offset}
		if _, err := w.watcher.secrets.waitFresh(ctx, from.Partition, dsv.Local, &from); err != nil {
			return err
		}
	}
	w.nextExpiry = make([]int64, len(w.cursor.Offsets))
	return nil
}

// wait advances the cursor until there are changes, for half the time of a request at most.
func (w *treeWatch) wait(ctx context.Context) error {
	for deadline := time.Now().Add(w.watcher.timeout / 2); ctx.Err() == nil && time.Now().Before(deadline); {
		s, err := w.watcher.wait(ctx, w.session, w.access, deadline, w.hasNews)
		if err != nil {
			return err
		}
		if s != w.session { // The new rights may cover other namespaces.
			w.session = s
			clear(w.nextExpiry)
		}
		if err := w.advance(ctx); err != nil || len(w.changes) > 0 {
			return err
		}
	}
	for p := range dsv.Partition(w.watcher.partitions.Count()) {
		if w.watcher.mayLackChanges(p) {
			return replica.ErrLogUnresponsive
		}
	}
	return w.watcher.freshness.CheckIsolation()
}

// hasNews reports whether advance has a partition to scan.
func (w *treeWatch) hasNews(now time.Time) bool {
	for p, offset := range w.cursor.Offsets {
		if w.watcher.partitions.Applied(dsv.Partition(p)) > offset || w.nextExpiry[p] <= now.UnixMicro() {
			return true
		}
	}
	return false
}

// advance scans each partition that has new log records, or an expiry that has come.
func (w *treeWatch) advance(ctx context.Context) error {
	now := max(time.Now().UnixMicro(), w.cursor.AsOf)
	for p := range dsv.Partition(w.watcher.partitions.Count()) {
		if err := w.watcher.health.CanRead(p); err != nil {
			return err
		}
		applied := w.watcher.partitions.Applied(p)
		if applied <= w.cursor.Offsets[p] && now < w.nextExpiry[p] {
			continue
		}
		scan := func(tx store.Txn) error { return w.scan(ctx, tx, p, applied, now) }
		if err := w.watcher.secrets.throttledView(ctx, watchQueue(w.session), freeWatchScans, scan); err != nil {
			return err
		}
	}
	w.cursor.AsOf = now
	return nil
}

// scan collects the changes of a partition up to the offset applied. The snapshot may have later ones, which
// the notifier need not know yet, so those are left to the next scan.
func (w *treeWatch) scan(ctx context.Context, tx store.Txn, p dsv.Partition, applied, now int64) error {
	since := w.cursor.Offsets[p]
	namespaces, err := w.namespaces(tx, p, now)
	if err != nil {
		return err
	}
	for _, ns := range namespaces {
		expiry, err := meta.NextExpiry(tx, p, ns, w.cursor.AsOf)
		if err != nil {
			return err
		}
		if expiry != 0 {
			w.nextExpiry[p] = min(w.nextExpiry[p], expiry)
		}
		if w.watcher.notifier.LastChange(ns) <= since && !meta.Expired(expiry, now) {
			continue
		}
		changed, more, err := w.watcher.finder.list(ctx, tx, w.session, changesQuery(w.session, ns, since, w.cursor.AsOf, now, expiry))
		if err != nil {
			return err
		}
		if more || len(w.changes)+len(changed) > maxChanged {
			return errPositionGone
		}
		slices.SortStableFunc(changed, byNewestChange)
		history := newHistoryScan(w.watcher.secrets, w.session, tx, ns)
		history.tx = tx // The changed keys lie far apart, so reading ahead would not pay.
		for _, l := range changed {
			if l.Changed > applied {
				continue
			}
			if err := w.add(tx, p, history, treeChange{ns: ns, Listed: l}); err != nil {
				return err
			}
		}
	}
	w.cursor.Offsets[p] = max(since, applied)
	return nil
}

// add collects a change. It omits a secret that has only metadata or an unfinished import, which would look as if it
// had been removed. If that name was purged before, it reports the purge instead, since the caller may not know of it
// yet.
func (w *treeWatch) add(tx store.Txn, p dsv.Partition, history *historyScan, change treeChange) (err error) {
	if !change.Live {
		row, _, err := meta.LookupSecret(tx, p, dsv.Path{NS: change.ns, Key: change.Key})
		if err != nil {
			return err
		}
		awaitsValue := row.GetImporting() || meta.Exists(row) && change.Version == 0
		if awaitsValue && row.GetPurgedTo() == 0 {
			return nil
		}
		if awaitsValue {
			change.Listed = meta.Listed{Key: change.Key}
		}
	}
	if w.session.Can(OnSecret(auth.History, dsv.Path{NS: change.ns, Key: change.Key})) {
		if change.cause, err = history.causeOf(change.Listed); err != nil {
			return err
		}
	}
	w.changes = append(w.changes, change)
	return nil
}

// namespaces returns those of the tree that lie in a partition, may have news, and have a key that the caller may watch.
// If it returns all that have an expiry, it resets the partition's next expiry, which scan then finds again.
func (w *treeWatch) namespaces(tx store.Txn, p dsv.Partition, now int64) ([]dsv.Namespace, error) {
	found, complete := w.watcher.notifier.ChangedNamespaces(p, w.cursor.Offsets[p])
	next := meta.NextExpiringNamespace
	if !complete {
		found = map[dsv.Namespace]bool{}
		next = meta.NextNamespace
	}
	if !complete || w.nextExpiry[p] <= now {
		w.nextExpiry[p] = math.MaxInt64
		for _, root := range w.session.RuleRoots(auth.Watch, w.access.Tree) {
			ns, err := next(tx, p, root.String(), "")
			for err == nil && !ns.IsZero() {
				found[ns] = true
				ns, err = next(tx, p, root.String(), ns.String())
			}
			if err != nil {
				return nil, err
			}
		}
	}
	maps.DeleteFunc(found, func(ns dsv.Namespace, _ bool) bool {
		return !w.access.Tree.Covers(ns) || !w.session.Can(AnyOnNamespace(auth.Watch, ns))
	})
	return slices.SortedFunc(maps.Keys(found), func(a, b dsv.Namespace) int { return strings.Compare(a.String(), b.String()) }), nil
}

// response returns the changes that the caller may still see, since a scan may have waited.
func (w *treeWatch) response(ctx context.Context) (dsv.TreeChanges, error) {
	if err := w.session.Charge(len(w.changes) * 8 * dsv.MaxKey); err != nil {
		return dsv.TreeChanges{}, err
	}
	s, err := w.watcher.authn.reauthorize(ctx, w.session, w.access)
	if err != nil {
		return dsv.TreeChanges{}, err
	}
	out := dsv.TreeChanges{Changes: []dsv.Name{}, Cursor: w.cursor.String()}
	for _, change := range w.changes {
		path := dsv.Path{NS: change.ns, Key: change.Key}
		if s.Can(OnSecret(auth.Watch, path)) {
			name := w.watcher.secrets.nameOf(change.Listed)
			name.Namespace = change.ns.String()
			if s.Can(OnSecret(auth.History, path)) {
				name.LastChange = change.cause
			}
			out.Changes = append(out.Changes, name)
		}
	}
	return out, nil
}
