package gateway

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/layers"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// layerSource implements [layers.Source] on one snapshot. It notes which namespaces it has looked into, since the
// snapshot counts only for those that were confirmed before it was taken.
type layerSource struct {
	read *layeredRead
	tx   store.Txn

	touched map[dsv.Namespace]bool
	matches map[dsv.Path]match
	denied  map[*dsv.Error]Access // what each denial that it has returned is about
	changed int64                 // when a secret of a listed layer last came, changed or went, or the layers changed
}

func (src *layerSource) partitionOf(ns dsv.Namespace) dsv.Partition {
	return src.read.secrets.partitions.PartitionOf(ns)
}

// allow returns nil if the caller may have one of the accesses to a namespace, and else the denial of the first.
func (src *layerSource) allow(accesses ...Access) error {
	s := src.read.session
	if slices.ContainsFunc(accesses, s.Can) {
		src.touched[accesses[0].Path.NS] = true
		return nil
	}
	err := s.denial(accesses[0])
	src.denied[dsv.AsError(err)] = accesses[0]
	return err
}

func (src *layerSource) Inheritance(_ context.Context, ns dsv.Namespace) (dsv.Inheritance, error) {
	if !src.read.session.mayKnowLayers(ns) {
		return dsv.Inheritance{}, src.allow(AnyOnNamespace(auth.Read, ns))
	}
	src.touched[ns] = true
	row, err := meta.LookupLimits(src.tx, src.partitionOf(ns), ns)
	record := describeInheritance(ns, row)
	for _, change := range record.Changes {
		src.changed = max(src.changed, change.At.UnixMicro())
	}
	return record, err
}

func (src *layerSource) Keys(_ context.Context, ns dsv.Namespace) (map[dsv.Key]bool, error) {
	access := OnNamespace(auth.List, ns)
	if src.read.needsRead {
		access = OnEnvironment(ns)
	}
	if err := src.allow(access); err != nil {
		return nil, err
	}
	keys := map[dsv.Key]bool{}
	counted := 0
	page := meta.ListQuery{NS: ns, Limit: store.PageRows, Deleted: true, Purged: true, Now: time.Now().UnixMicro()}
	for more := true; more; {
		names, hasMore, err := meta.List(src.tx, src.partitionOf(ns), page)
		if err != nil {
			return nil, err
		}
		for _, n := range names {
			page.After = n.Key.String()
			src.changed = max(src.changed, n.Boundary)
			hasExpired := meta.Expired(n.Expires, page.Now)
			if hasExpired {
				src.changed = max(src.changed, n.Expires)
			}
			if keys[n.Key] = n.Live || hasExpired || !src.read.options.At.IsZero(); keys[n.Key] {
				counted++
			}
		}
		if counted > dotenv.MaxSecret {
			return nil, environmentTooLarge(ns, fmt.Sprint(dotenv.MaxSecret, " secrets"))
		}
		if err := src.read.session.Charge(len(names) * dsv.MaxKey); err != nil {
			return nil, err
		}
		more = hasMore
	}
	return keys, nil
}

func (src *layerSource) IsUnused(_ context.Context, ns dsv.Namespace) (bool, error) {
	if err := src.allow(AnyOnNamespace(auth.List|auth.Read, ns)); err != nil {
		return false, err
	}
	names, _, err := meta.List(src.tx, src.partitionOf(ns), meta.ListQuery{NS: ns, Limit: 1, Deleted: true, Purged: true})
	return len(names) == 0, err
}

func (src *layerSource) Look(_ context.Context, ns dsv.Namespace, keys []dsv.Key) ([]layers.State, error) {
	if err := src.read.session.Charge(len(keys) * versionBytes); err != nil {
		return nil, err
	}
	states := make([]layers.State, len(keys))
	for i, key := range keys {
		path := dsv.Path{NS: ns, Key: key}
		accesses := []Access{OnSecret(auth.Read, path), OnSecret(auth.List, path)}
		if src.read.needsRead {
			accesses = accesses[:1]
		}
		if states[i].Err = src.allow(accesses...); states[i].Err != nil {
			continue
		}
		if err := src.lookUp(path, &states[i]); err != nil {
			return nil, err
		}
	}
	return states, nil
}

func (src *layerSource) lookUp(path dsv.Path, state *layers.State) error {
	sec, o := src.read.secrets, src.read.options
	m, err := sec.withLabels(sec.versionLookup(src.read.session, path, dsv.ReadOptions{At: o.At}))(src.tx)
	if err != nil {
		return err
	}
	src.matches[path] = m
	state.Err = m.err
	if m.err == nil {
		state.Found.Labels = m.labels
	}
	if at := request.Micros(o.At); !o.At.IsZero() && o.Pinned && m.err == nil && m.version.Imported.GetAtUs() > at {
		absence, err := meta.NewTracker(sec.partitions.Count()).AbsenceAt(src.tx, path, at)
		state.Arrived = true
		state.Left = absence.Gone
		return err
	}
	return nil
}

// unconfirmed returns the namespaces that it has looked into, and for which its snapshot may be too old.
func (src *layerSource) unconfirmed() []dsv.Namespace {
	return slices.DeleteFunc(slices.Collect(maps.Keys(src.touched)), func(ns dsv.Namespace) bool {
		_, isConfirmed := src.read.confirmed[ns]
		return isConfirmed
	})
}

func environmentTooLarge(ns dsv.Namespace, limit string) error {
	return dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge,
		fmt.Sprintf("%s has more than %s, which is the most that one read gives: split it, or read the secrets by name", ns, limit))
}

// describeInheritance returns what the row of a namespace's limits records about its layers, with their changes.
func describeInheritance(ns dsv.Namespace, row *metapb.Limits) dsv.Inheritance {
	out := meta.InheritanceOf(ns, row)
	out.Trimmed = row.GetInheritance().GetTrimmed()
	out.Changes = lists.Map(row.GetInheritance().GetChanges(), describeInherits)
	return out
}

func describeInherits(c *metapb.InheritsChange) dsv.InheritsChange {
	return dsv.InheritsChange{
		At:       dsv.TimeOf(c.GetMade().GetAtUs()),
		Recorded: !c.GetTo().GetRemoved(),
		Inherits: meta.LayersOf(c.GetTo()),
	}
}
