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
	watchPollInterval = 200 * time.Millisecond // how often a watch checks for changes, in memory
	maxChanged        = 10_000                 // secrets in one answer
)

var errPositionGone = dsv.E(dsv.KindGone, dsv.CodeForgotten,
	"the changes since this position are no longer known: watch without a position, then read what you need again")

// Watcher reports which secrets have changed in a namespace, or in a tree of namespaces. It reads no value.
type Watcher struct {
	log        *commitlog.Log
	health     *health.Monitor
	db         *replica.Database
	partitions *replica.Partitions
	notifier   *replica.Notifier
	freshness  *replica.Freshness

	authn   *Authenticator
	secrets *Secrets
	timeout time.Duration // of one request
}

func newWatcher(cfg Config, authn *Authenticator, secrets *Secrets) *Watcher {
	return &Watcher{
		log:        cfg.Log,
		health:     cfg.Health,
		db:         cfg.Database,
		partitions: cfg.Partitions,
		notifier:   cfg.Notifier,
		freshness:  cfg.Freshness,

		authn:   authn,
		secrets: secrets,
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
// No list of changes is kept: each secret's row has the offset of its newest change. An offset from before a log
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
	nextExpiry, err := replica.Read(wt.db, func(tx store.Txn) (int64, error) { return meta.NextExpiry(tx, p, ns, reportedUntil) })
	if err != nil {
		return out, err
	}
	for deadline := time.Now().Add(wt.timeout / 2); ctx.Err() == nil; {
		time.Sleep(watchPollInterval) // also at first: a watcher of a busy namespace does not read it all the time
		if s, err = wt.authn.reauthorize(ctx, s, access); err != nil {
			return out, err
		}
		if wt.notifier.LastChange(ns) > from.Offset || meta.Expired(nextExpiry, time.Now().UnixMicro()) {
			break
		}
		if !time.Now().After(deadline) {
			continue
		}
		if wt.freshness.Lag(p) > 0 || wt.partitions.LogClosed(p) { // Another node may know of more changes.
			return out, replica.ErrLogUnresponsive
		}
		out.Position = *from
		return out, wt.freshness.CheckIsolation()
	}
	now := time.Now().UnixMicro()
	out.AsOf = dsv.TimeOf(now)
	var changed []meta.Listed
	out.Position, err = wt.secrets.readNamespace(ctx, s, auth.Watch, ns, true, func(tx store.Txn) (m match, err error) {
		q := changesQuery(s, ns, from.Offset, reportedUntil, now)
		q.Prefix = prefix
		var more bool
		changed, more, err = meta.List(tx, p, q)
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

// WatchEnvironment is Watch for all layers of a namespace, and for their list. inherits is as in dsv.EnvironmentOptions.
func (wt *Watcher) WatchEnvironment(
	ctx context.Context, s *Session, ns dsv.Namespace, inherits []dsv.Namespace, cursor string,
) (dsv.EnvironmentChanges, error) {
	if err := checkLayerCount(inherits); err != nil {
		return dsv.EnvironmentChanges{}, err
	}
	defer s.Recorder.Annotate(audit.Entry{Operation: dsv.AuditWatch, Path: dsv.Path{NS: ns}}) // Each layer has done so too.
	return layers.Watch(ctx, layerWatcher{wt, s}, ns, inherits, cursor)
}

// layerWatcher implements [layers.Watcher] for one session.
type layerWatcher struct {
	watcher *Watcher
	session *Session
}

func (w layerWatcher) Inheritance(ctx context.Context, ns dsv.Namespace) (dsv.Inheritance, error) {
	return w.watcher.secrets.Inheritance(ctx, w.session, ns, dsv.ReadOptions{})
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
// now.
func changesQuery(s *Session, ns dsv.Namespace, since, reportedUntil, now int64) meta.ListQuery {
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
