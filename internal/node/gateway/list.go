package gateway

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// List returns one page of the names of a namespace, all from one snapshot. o.Limit must be set.
// Keys on which the caller lacks the verb list are left out, and so are those that a selector does not match.
func (sec *Secrets) List(ctx context.Context, s *Session, ns dsv.Namespace, o dsv.ListOptions, selectors ...parse.Selector) (dsv.Names, error) {
	out := dsv.Names{Namespace: ns.String()}
	access := AnyOnNamespace(auth.List, ns)
	if err := s.Authorize(access); err != nil {
		return out, err
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	p := sec.partitions.PartitionOf(ns)
	fresh, err := sec.waitFresh(ctx, p, o.Consistency, o.MinPosition)
	if err == nil {
		s, err = sec.authn.reauthorize(ctx, s, access)
	}
	if err == nil {
		out.Position, err = sec.readNamespace(ctx, s, auth.List, ns, fresh, func(tx store.Txn) (match, error) {
			names, more, err := meta.List(tx, p, s.listQuery(ns, o, selectors))
			out.Names = append([]dsv.Name{}, lists.Map(names, sec.nameOf)...)
			if o.History && err == nil {
				fit, err := newHistoryScan(sec, s, tx, ns).addHistories(out.Names, names)
				if err != nil {
					return match{}, err
				}
				more = more || fit < len(names)
				names, out.Names = names[:fit], out.Names[:fit]
				out.Level = uint32(sec.partitions.ConfigOf(p).Level)
			}
			if o.SyncMarks && err == nil {
				out.Moves, err = absenceExplainer{sec.db, sec.partitions, s}.movesFrom(tx, ns, names)
				for i, n := range names {
					out.Names[i].Changed = n.Changed
					out.Names[i].SyncMark = n.SyncMark
					out.Names[i].Purged = n.Purged
				}
			}
			if o.LastChange && err == nil {
				err = newHistoryScan(sec, s, tx, ns).addLastChanges(out.Names, names)
			}
			out.Next = ""
			if more {
				out.Next = names[len(names)-1].Key.String()
			}
			return match{}, err
		})
	}
	out.Lag = sec.freshness.Lag(p)
	return out, request.WithOp(err, "list", "") // An error may be logged, and the text of a search must not be.
}

// listQuery selects the secrets of a namespace that match the filters of a list, and that the caller may list.
func (s *Session) listQuery(ns dsv.Namespace, o dsv.ListOptions, selectors parse.Selectors) meta.ListQuery {
	return meta.ListQuery{
		NS:         ns,
		Prefix:     o.Prefix,
		After:      o.After,
		Limit:      o.Limit,
		Deleted:    o.Deleted,
		Purged:     o.SyncMarks,
		Now:        time.Now().UnixMicro(),
		ExpiresBy:  request.Micros(o.ExpiresBy),
		WithLabels: true,
		Matches: func(l dsv.Labels) bool {
			return l.Match(o.Labels) && (selectors == nil || selectors.Matches(l.Map()))
		},
		Hides: s.keyHider(auth.List, ns),
	}
}

func (sec *Secrets) nameOf(n meta.Listed) dsv.Name {
	return dsv.Name{
		Key:     n.Key.String(),
		Version: n.Version,
		Deleted: !n.Live,
		Stolen:  sec.isExposed(n.CompromisedShards),
		Expires: dsv.TimeOf(n.Expires),
		Due:     dsv.TimeOf(n.Due),
		Labels:  n.Labels,
	}
}

// isExposed reports whether a version has to be replaced when attackers have that many of its shards.
func (sec *Secrets) isExposed(compromisedShards int) bool {
	return compromisedShards >= sec.member.Quorum.K-1
}

// Namespaces returns one page of the namespaces in which the caller may list a secret. o.Limit must be set.
// Namespaces lie in all partitions, so unless o asks for a local answer, it waits for the end of each.
func (sec *Secrets) Namespaces(ctx context.Context, s *Session, o dsv.ListOptions) (out dsv.Namespaces, err error) {
	roots, err := s.AuthorizeListing(o.Prefix)
	if err != nil {
		return out, err
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	if err := sec.waitAllPartitions(ctx, o.Consistency); err != nil {
		return out, err
	}
	for p := range dsv.Partition(sec.partitions.Count()) {
		for _, root := range roots {
			var found []string
			err := sec.throttledView(ctx, s.Caller.Account, 0, func(tx store.Txn) (err error) {
				found, err = namespacesOf(ctx, s, tx, p, root, o)
				if err != nil || !sec.listsLimited(s, p, o) {
					return err
				}
				limited, err := limitedNamespaces(s, tx, p, root, o.After)
				found = append(found, limited...)
				return err
			})
			if err != nil {
				return out, err
			}
			all := slices.Compact(slices.Sorted(slices.Values(append(found, out.Namespaces...))))
			out.Namespaces = append([]string{}, all[:min(len(all), o.Limit+1)]...)
		}
	}
	if len(out.Namespaces) > o.Limit {
		out.Namespaces = out.Namespaces[:o.Limit]
		out.Next = out.Namespaces[o.Limit-1]
	}
	return out, nil
}

// waitAllPartitions fails unless this node can read every partition. For all but a local read, it is waitLogEnd for each.
func (sec *Secrets) waitAllPartitions(ctx context.Context, how dsv.Consistency) error {
	if err := sec.freshness.CheckIsolation(); err != nil {
		return err
	}
	var ends map[dsv.Partition]int64
	if how != dsv.Local {
		ends = sec.log.Ends(ctx)
	}
	for p := range dsv.Partition(sec.partitions.Count()) {
		err := sec.health.CanRead(p)
		if err == nil && how != dsv.Local {
			err = sec.waitLogEnd(ctx, p, ends)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// namespacesOf returns the first namespaces of a partition under root, one more than a page at most.
func namespacesOf(
	ctx context.Context, s *Session, tx store.Txn, p dsv.Partition, root auth.Prefix, o dsv.ListOptions,
) (found []string, _ error) {
	for len(found) <= o.Limit {
		ns, err := meta.NextNamespace(tx, p, root.String(), o.After)
		if err = cmp.Or(err, ctx.Err()); err != nil || ns.IsZero() {
			return found, err
		}
		o.After = ns.String()
		if !root.Covers(ns) || !s.Can(AnyOnNamespace(auth.List, ns)) {
			continue
		}
		q := meta.ListQuery{NS: ns, Limit: 1, Deleted: o.Deleted, Purged: o.SyncMarks, Now: time.Now().UnixMicro(), Hides: s.keyHider(auth.List, ns)}
		names, _, err := meta.List(tx, p, q)
		if err != nil {
			return nil, err
		}
		if len(names) > 0 {
			found = append(found, ns.String())
		}
	}
	return found, nil
}

// listsLimited reports whether a list also has the namespaces that have only limits. An end-to-end client compares the
// answers of several nodes, so it gets those once no node can be too old to give them.
func (sec *Secrets) listsLimited(s *Session, p dsv.Partition, o dsv.ListOptions) bool {
	return o.Deleted && o.SyncMarks && (s.EndToEnd == nil || sec.partitions.ConfigOf(p).Level.Has(format.Inherits))
}

// limitedNamespaces returns the namespaces of a partition under root that have limits, and are greater than after.
func limitedNamespaces(s *Session, tx store.Txn, p dsv.Partition, root auth.Prefix, after string) (found []string, _ error) {
	err := meta.EachLimitsRow(tx, p, func(ns dsv.Namespace, row *metapb.Limits) error {
		if ns.String() > after && root.Covers(ns) && limitsOf(row) != (dsv.Limits{}) && s.Can(AnyOnNamespace(auth.List, ns)) {
			found = append(found, ns.String())
		}
		return nil
	})
	return found, err
}

// readNamespace runs a lookup about a whole namespace, and returns the offset of the snapshot that it ran on. The
// holders confirm that the snapshot is the newest, as they do for one secret, unless fresh says that this node's state
// is recent enough. lookup may be called more than once.
func (sec *Secrets) readNamespace(
	ctx context.Context, s *Session, verb auth.Verb, ns dsv.Namespace, fresh bool,
	lookup func(store.Txn) (match, error),
) (dsv.Position, error) {
	r, err := sec.read(ctx, &query{path: dsv.Path{NS: ns}, session: s, verb: verb, fresh: fresh, lookup: lookup})
	return r.position, err
}
