package gateway

import (
	"cmp"
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// Metadata returns the labels and limits of a secret, also of one that is deleted or has no version.
func (sec *Secrets) Metadata(
	ctx context.Context, s *Session, path dsv.Path, o dsv.ReadOptions,
) (dsv.Metadata, error) {
	return sec.readMetadata(ctx, s, path, o, nil)
}

// readMetadata is Metadata. If readMore is not nil, it is called to read more from the same snapshot.
func (sec *Secrets) readMetadata(
	ctx context.Context, s *Session, path dsv.Path, o dsv.ReadOptions, readMore func(store.Txn, *metapb.SecretRow) error,
) (out dsv.Metadata, err error) {
	defer func() { err = request.WithOp(err, "metadata", path.String()) }()
	if err := s.Authorize(OnSecret(auth.History, path)); err != nil {
		return out, err
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	p := sec.partitions.PartitionOf(path.NS)
	fresh, err := sec.waitFresh(ctx, p, o.Consistency, o.MinPosition)
	if err != nil {
		return out, err
	}
	lookup := func(tx store.Txn) (match, error) {
		row, _, err := meta.LookupSecret(tx, p, path)
		if err != nil || !meta.Exists(row) {
			return match{err: absenceExplainer{sec.db, sec.partitions, s}.notFound(tx, path)}, err
		}
		out, err = sec.metadataOf(tx, path, row)
		if err == nil && readMore != nil {
			err = readMore(tx, row)
		}
		return match{}, err
	}
	r, err := sec.read(ctx, &query{path: path, session: s, verb: auth.History, fresh: fresh, lookup: lookup})
	if err != nil {
		return dsv.Metadata{}, err
	}
	out.Position = r.position
	out.Level = uint32(sec.partitions.ConfigOf(p).Level)
	return out, nil
}

func (sec *Secrets) metadataOf(tx store.Txn, path dsv.Path, row *metapb.SecretRow) (dsv.Metadata, error) {
	p := sec.partitions.PartitionOf(path.NS)
	inherited, err := meta.EffectiveLimits(tx, sec.partitions.Count(), path.NS)
	if err != nil {
		return dsv.Metadata{}, err
	}
	first, hasVersion, err := meta.LookupByPublicNumber(tx, p, path, 1)
	if err != nil {
		return dsv.Metadata{}, err
	}
	created := row.GetFirstSetUs()
	if hasVersion {
		began := first.Intervals[0].From
		created = min(cmp.Or(created, began), began)
	}
	out := dsv.Metadata{
		Namespace:   path.NS.String(),
		Key:         path.Key.String(),
		Limits:      limitsOf(row.GetLimits()),
		Effective:   limitsOf(meta.CombineLimits(row.GetLimits(), inherited)),
		Revision:    row.GetRevision(),
		LastVersion: meta.LastPublicNumber(row),
		SyncMark:    row.GetSyncMark(),
		Importing:   row.GetImporting(),
		Created:     dsv.TimeOf(created),
		Updated:     dsv.TimeOf(max(row.GetLastSetUs(), row.GetBoundaryUs())),
		Due:         dsv.TimeOf(row.GetDueUs()),
	}
	if row.GetTrimmedTo() > 0 {
		out.OldestVersion = row.GetTrimmedTo() - row.GetPurgedTo() + 1
	}
	if row.GetLabeled() {
		out.Labels, err = meta.LookupLabels(tx, p, path)
	}
	return out, err
}

func limitsOf(l *metapb.Limits) dsv.Limits {
	return dsv.Limits{MaxVersions: int64(l.GetMaxVersions()), TTLSeconds: int64(l.GetTtlS()), CASRequired: l.GetCasRequired(), NoDestroy: l.GetNoDestroy()}
}

// limitTTL returns the time to live of the limit that has set a version's expiry, or 0 if no current limit has.
func (sec *Secrets) limitTTL(v meta.Version) int64 {
	if v.Expires == 0 || len(v.Intervals) == 0 {
		return 0
	}
	inherited, _ := sec.db.InheritedLimits(v.Path.NS) // Without them, the expiry counts as the writer's own.
	ttl := int64(meta.CombineLimits(v.Limits, inherited).GetTtlS())
	if v.Expires != max(v.Intervals[len(v.Intervals)-1].From, v.Renewed)+ttl*dsv.MicrosPerSecond {
		return 0
	}
	return ttl
}

// withLabels makes the lookup of a version find the labels of its secret too.
func (sec *Secrets) withLabels(lookup func(store.Txn) (match, error)) func(store.Txn) (match, error) {
	return func(tx store.Txn) (match, error) {
		m, err := lookup(tx)
		if err == nil && m.version.Labeled {
			m.labels, err = meta.LookupLabels(tx, sec.partitions.PartitionOf(m.version.Path.NS), m.version.Path)
		}
		return m, err
	}
}

// writeResults returns the results of a committed request. That of a single write has the secret's labels.
func (sec *Secrets) writeResults(req *txn.Request, st meta.TxStatus, tx dsv.TxID, pos dsv.Position) []dsv.Written {
	out := request.Results(req.NS, st, tx, pos)
	if len(out) == 1 && st.Results[0].GetLabeled() {
		// The write has taken effect, so it must not fail if the labels cannot be read.
		out[0].Labels, _ = replica.Read(sec.db, func(tx store.Txn) (dsv.Labels, error) {
			return meta.LookupLabels(tx, pos.Partition, dsv.Path{NS: req.NS, Key: req.Ops[0].Key})
		})
	}
	return out
}

// Limits returns the limits of a namespace, to a caller who may list or read a key of it. Those of the namespaces
// above it are as this node has applied them.
func (sec *Secrets) Limits(
	ctx context.Context, s *Session, ns dsv.Namespace, o dsv.ReadOptions,
) (_ dsv.NamespaceLimits, err error) {
	defer func() { err = request.WithOp(err, "limits", ns.String()) }()
	verb := auth.List
	if !s.Can(AnyOnNamespace(verb, ns)) {
		verb = auth.Read
	}
	if err := s.Authorize(AnyOnNamespace(verb, ns)); err != nil {
		return dsv.NamespaceLimits{}, err
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	fresh, err := sec.waitFresh(ctx, sec.partitions.PartitionOf(ns), o.Consistency, o.MinPosition)
	if err != nil {
		return dsv.NamespaceLimits{}, err
	}
	pos, err := sec.readNamespace(ctx, s, verb, ns, fresh, lookupNothing)
	if err != nil {
		return dsv.NamespaceLimits{}, err
	}
	return sec.appliedLimits(ns, pos)
}

// appliedLimits returns the limits of a namespace from this node's state, which has reached pos.
func (sec *Secrets) appliedLimits(ns dsv.Namespace, pos dsv.Position) (dsv.NamespaceLimits, error) {
	return replica.Read(sec.db, func(tx store.Txn) (dsv.NamespaceLimits, error) {
		own, err := meta.LookupLimits(tx, pos.Partition, ns)
		if err != nil {
			return dsv.NamespaceLimits{}, err
		}
		all, err := meta.EffectiveLimits(tx, sec.partitions.Count(), ns)
		if err != nil {
			return dsv.NamespaceLimits{}, err
		}
		lock, err := meta.LockOver(tx, sec.partitions.Count(), ns)
		return dsv.NamespaceLimits{
			Namespace: ns.String(),
			Limits:    limitsOf(own),
			Effective: limitsOf(all),
			LockedBy:  lock.String(),
			SyncMark:  own.GetSyncMark(),
			Position:  pos,
		}, err
	})
}

// SetLimits changes the limits of a namespace, which hold for later writes in and below it.
func (sec *Secrets) SetLimits(
	ctx context.Context, s *Session, ns dsv.Namespace, change dsv.LimitsChange, m Meta,
) (_ dsv.NamespaceLimits, err error) {
	defer func() { err = request.WithOp(err, "set limits", ns.String()) }()
	verbs := auth.VerbsOf(metapb.OpKind_SET_LIMITS)
	if change.NoDestroy != nil {
		verbs |= auth.Destroy
	}
	if change.SyncMark != "" {
		verbs |= auth.Import
	}
	if err := s.Authorize(onMetadata(verbs, dsv.Path{NS: ns})); err != nil {
		return dsv.NamespaceLimits{}, err
	}
	if err := cmp.Or(m.Validate(), request.CheckLimits(change)); err != nil {
		return dsv.NamespaceLimits{}, err
	}
	req := sec.newRequest(s, ns, nil, m)
	req.Ops = []request.Op{s.author().SetLimits(ns, change)}
	out, err := sec.transact(ctx, s, req)
	if err != nil {
		return dsv.NamespaceLimits{}, err
	}
	return sec.appliedLimits(ns, out.Position)
}
