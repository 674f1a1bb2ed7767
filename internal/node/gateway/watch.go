package gateway

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/layers"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

const (
	maxChanged     = 10_000 // secrets in one answer
	freeWatchScans = 4      // pages that a watch reads without waiting for its token's turn
)

var errPositionGone = dsv.E(dsv.KindGone, dsv.CodeForgotten,
	"the changes since this position are no longer known: watch without a position, then read what you need again")

// Watcher reports which secrets have changed in a namespace, or in a tree of namespaces. It reads no value.
type Watcher struct {
	log        *commitlog.Log
	health     *health.Monitor
	partitions *replica.Partitions
	notifier   *replica.Notifier
	freshness  *replica.Freshness

	authn   *Authenticator
	secrets *Secrets
	finder  *changeFinder
	poller  poller
	timeout time.Duration // of one request
}

func newWatcher(cfg Config, authn *Authenticator, secrets *Secrets) *Watcher {
	return &Watcher{
		log:        cfg.Log,
		health:     cfg.Health,
		partitions: cfg.Partitions,
		notifier:   cfg.Notifier,
		freshness:  cfg.Freshness,

		authn:   authn,
		secrets: secrets,
		finder:  newChangeFinder(cfg, secrets),
		timeout: cfg.Timeout,
	}
}

// Changes is Watch with a zero asOf, so it reports only the expiries that occur during this request.
func (wt *Watcher) Changes(
	ctx context.Context, s *Session, ns dsv.Namespace, prefix string, from *dsv.Position,
) (dsv.Changes, error) {
	return wt.Watch(ctx, s, ns, prefix, from, time.Time{})
}

// Watch waits for secrets of a namespace to change after the offset from, for at most half the time of a request. It
// reports only keys on which the caller has the verb watch, and fails once there is no such key. If from is nil, it
// returns the current offset at once.
//
// No list of changes is stored: each secret's row has the offset of its newest change. An offset from before a log
// rebuild fails with KindGone, since the rebuilt log may have older values. So does an offset after which more than
// 10,000 secrets have changed.
//
// An expiry has no offset. It counts as a change once this node's clock has reached it, if it comes after asOf. Pass
// the AsOf of the previous response as asOf, or zero for now.
func (wt *Watcher) Watch(
	ctx context.Context, s *Session, ns dsv.Namespace, prefix string, from *dsv.Position, asOf time.Time,
) (out dsv.Changes, err error) {
	access := AnyOnNamespace(auth.Watch, ns)
	if err := s.Authorize(access); err != nil {
		return out, err
	}
	ctx, cancel := context.WithTimeout(ctx, wt.timeout)
	defer cancel()
	p := wt.partitions.PartitionOf(ns)
	out.Changes = []dsv.Name{}
	reportedUntil := cmp.Or(request.Micros(asOf), time.Now().UnixMicro())
	out.AsOf = dsv.TimeOf(reportedUntil)
	if from == nil {
		out.Position, err = wt.currentPosition(ctx, s, ns)
		return out, err
	}
	if from.Partition != p || from.Offset < wt.log.FirstOffset()-1 {
		return out, errPositionGone
	}
	if _, err := wt.secrets.waitFresh(ctx, p, dsv.Local, from); err != nil {
		return out, err
	}
	nextExpiry, err := wt.finder.nextExpiry(ns, reportedUntil)
	if err != nil {
		return out, err
	}
	deadline := time.Now().Add(wt.timeout / 2)
	hasNews := func(now time.Time) bool {
		return wt.notifier.LastChange(ns) > from.Offset || meta.Expired(nextExpiry, now.UnixMicro())
	}
	for {
		if s, err = wt.wait(ctx, s, access, deadline, hasNews); err != nil {
			return out, err
		}
		if hasNews(time.Now()) {
			break
		}
		if time.Now().After(deadline) {
			out.Position = *from
			if wt.mayLackChanges(p) {
				return out, replica.ErrLogUnresponsive
			}
			return out, wt.freshness.CheckIsolation()
		}
		if ctx.Err() != nil {
			return out, request.ErrTimeout
		}
	}
	since, err := wt.finder.skipToStart(ctx, ns, from.Offset)
	if err != nil {
		return out, err
	}
	now := time.Now().UnixMicro()
	out.AsOf = dsv.TimeOf(now)
	q := changesQuery(s, ns, since, reportedUntil, now, nextExpiry)
	q.Prefix = prefix
	var changed []meta.Listed
	out.Position, err = wt.secrets.readNamespace(ctx, s, auth.Watch, ns, true, func(tx store.Txn) (m match, err error) {
		if err := wt.awaitPublished(ctx, tx, p); err != nil {
			return m, err
		}
		var more bool
		changed, more, err = wt.finder.list(ctx, tx, s, q)
		if more {
			m.err = errPositionGone
		}
		return m, err
	})
	if err != nil {
		return out, err
	}
	if err := s.Charge(len(changed) * 4 * dsv.MaxKey); err != nil {
		return out, err
	}
	if s, err = wt.authn.reauthorize(ctx, s, access); err != nil { // The scan may have waited too.
		return out, err
	}
	hides := s.keyHider(auth.Watch, ns)
	changed = slices.DeleteFunc(changed, func(l meta.Listed) bool { return hides(l.Key) })
	slices.SortStableFunc(changed, byNewestChange)
	out.Changes = append(out.Changes, lists.Map(changed, wt.secrets.nameOf)...)
	return out, nil
}

// wait returns after a poll at which there is news, the deadline has passed or the caller's rights may have changed, or
// when ctx ends. It returns the session with the current rights, and fails if they lack the access.
func (wt *Watcher) wait(
	ctx context.Context, s *Session, a Access, deadline time.Time, hasNews func(now time.Time) bool,
) (*Session, error) {
	wt.poller.wait(ctx, func(now time.Time) bool {
		return now.After(deadline) || hasNews(now) || !wt.authn.isCurrent(s)
	})
	return wt.authn.reauthorize(ctx, s, a)
}

// mayLackChanges reports whether another node may know of more changes in a partition.
func (wt *Watcher) mayLackChanges(p dsv.Partition) bool {
	return wt.freshness.Lag(p) > 0 || wt.partitions.LogClosed(p)
}

// awaitPublished waits until the notifier knows all changes of a snapshot. It learns of them a moment after the store.
func (wt *Watcher) awaitPublished(ctx context.Context, tx store.Txn, p dsv.Partition) error {
	offset, err := meta.ReadOffset(tx, p)
	if err != nil || offset <= wt.partitions.Applied(p) {
		return err
	}
	return wt.secrets.waitApplied(ctx, dsv.Position{Partition: p, Offset: offset})
}

// watchQueue names the turns of a token's watches. Writers cause their work, which must not hold up the token's other work.
func watchQueue(s *Session) string { return s.Caller.Account + " watches" }

// WatchEnvironment is Watch for all layers of a namespace, and for their list. inherits is as in dsv.EnvironmentOptions.
func (wt *Watcher) WatchEnvironment(
	ctx context.Context, s *Session, ns dsv.Namespace, inherits []dsv.Namespace, cursor string,
) (dsv.EnvironmentChanges, error) {
	if err := checkLayerCount(inherits); err != nil {
		return dsv.EnvironmentChanges{}, err
	}
	defer s.Recorder.Annotate(audit.Entry{Operation: dsv.AuditWatch, Path: dsv.Path{NS: ns}}) // Each layer has done so too.
	w := layerWatcher{watcher: wt, session: s}
	if at, ok := layers.ListPosition(cursor); ok && wt.hasReached(ns, at) {
		// The list is as new here as in the cursor, and a later change of it ends the wait. So no holder need be asked.
		w.listOptions.Consistency = dsv.Local
	}
	return layers.Watch(ctx, w, ns, inherits, cursor)
}

// hasReached reports whether this node follows the log of a namespace, and has applied it up to a position.
func (wt *Watcher) hasReached(ns dsv.Namespace, at dsv.Position) bool {
	p := wt.partitions.PartitionOf(ns)
	isInLog := at.Partition == p && at.Offset >= wt.log.FirstOffset()-1
	return isInLog && at.Offset <= wt.partitions.Applied(p) && !wt.mayLackChanges(p)
}

// layerWatcher implements [layers.Watcher] for one session.
type layerWatcher struct {
	watcher     *Watcher
	session     *Session
	listOptions dsv.ReadOptions // how the list of layers is read
}

func (w layerWatcher) Inheritance(ctx context.Context, ns dsv.Namespace) (dsv.Inheritance, error) {
	return w.watcher.secrets.Inheritance(ctx, w.session, ns, w.listOptions)
}

func (w layerWatcher) Watch(ctx context.Context, ns dsv.Namespace, before *dsv.Changes) (dsv.Changes, error) {
	if before == nil {
		return w.watcher.Changes(ctx, w.session, ns, "", nil)
	}
	return w.watcher.Watch(ctx, w.session, ns, "", &before.Position, before.AsOf.Time)
}

// currentPosition returns the offset at which a new watch begins. An undecided write does not block it: that write's
// log record will have a later offset, so the watch will report it.
func (wt *Watcher) currentPosition(ctx context.Context, s *Session, ns dsv.Namespace) (dsv.Position, error) {
	q := query{path: dsv.Path{NS: ns}, session: s, verb: auth.Watch, lookup: lookupNothing}
	r, err := wt.secrets.read(ctx, &q)
	if dsv.CodeOf(err) == dsv.CodeLogUnavailable {
		q.ignoreStaged = true
		r, err = wt.secrets.read(ctx, &q)
	}
	return r.position, err
}

// changesQuery selects the secrets that have changed after the offset since, or have expired between reportedUntil and
// now. nextExpiry is the first expiry after reportedUntil, in a state that has the offset since.
func changesQuery(s *Session, ns dsv.Namespace, since, reportedUntil, now, nextExpiry int64) meta.ListQuery {
	if !meta.Expired(nextExpiry, now) { // This saves a look into the index of expiries.
		reportedUntil = 0
	}
	return meta.ListQuery{
		NS:           ns,
		Hides:        s.keyHider(auth.Watch, ns),
		Since:        since,
		ExpiredAfter: reportedUntil,
		Now:          now,
		Limit:        maxChanged,
		Deleted:      true,
		Purged:       true,
	}
}

func byNewestChange(a, b meta.Listed) int { return cmp.Compare(a.Changed, b.Changed) }
