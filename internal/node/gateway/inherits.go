package gateway

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/layers"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// Inheritance returns what a namespace has recorded about its layers. Of the options, only the freshness counts.
func (sec *Secrets) Inheritance(ctx context.Context, s *Session, ns dsv.Namespace, o dsv.ReadOptions) (_ dsv.Inheritance, err error) {
	defer func() { err = request.WithOp(err, "inherits", ns.String()) }()
	if err := s.Authorize(s.accessToLayers(ns)); err != nil {
		return dsv.Inheritance{}, err
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	if _, err := sec.confirmNamespace(ctx, s, ns, o); err != nil {
		return dsv.Inheritance{}, err
	}
	return sec.appliedInheritance(ns)
}

// SetInherits sets or removes the list of layers of a namespace.
func (sec *Secrets) SetInherits(
	ctx context.Context, s *Session, ns dsv.Namespace, r dsv.InheritsRequest, m Meta,
) (out dsv.InheritsResult, err error) {
	defer func() { err = request.WithOp(err, "set inherits", ns.String()) }()
	if err := cmp.Or(m.Validate(), layers.CheckRequest(ns, r)); err != nil {
		return out, err
	}
	for _, layer := range r.Inherits {
		if err := s.Authorize(OnNamespace(auth.Read, layer)); err != nil {
			return out, err
		}
	}
	if err := s.Authorize(onMetadata(auth.VerbsOf(metapb.OpKind_SET_LIMITS), dsv.Path{NS: ns})); err != nil {
		return out, err
	}
	if err := sec.partitions.ConfigOf(sec.partitions.PartitionOf(ns)).Level.Require(format.Inherits, "inherits"); err != nil {
		return out, err
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	if _, err := sec.confirmNamespace(ctx, s, ns, dsv.ReadOptions{}); err != nil {
		return out, err
	}
	// A layer that may be misspelt is reported first, so that nobody is given rights in it.
	lockOut := sec.checkReaders(ctx, s, ns, r.Inherits)
	if r.DryRun {
		s.Recorder.Annotate(audit.Entry{Operation: dsv.AuditList, Detail: "dry run of inherits"})
	}
	err = sec.newLayeredRead(s, dsv.EnvironmentOptions{}, false).run(ctx, append(slices.Clone(r.Inherits), ns), func(src *layerSource) (err error) {
		if !r.DryRun {
			return cmp.Or(layers.CheckInUse(ctx, src, ns, r.Inherits), lockOut)
		}
		if out, err = layers.Plan(ctx, src, ns, r); len(out.Unused) > 0 {
			return err
		}
		return cmp.Or(lockOut, err)
	})
	if err != nil || r.DryRun {
		return out, err
	}
	req := sec.newRequest(s, ns, nil, m)
	req.Ops = []request.Op{request.SetInherits(r)}
	_, err = sec.transact(ctx, s, req)
	return layers.Result(ns, r), err
}

// checkReaders refuses a new layer that a present reader of the namespace may not read, whose programs would then fail.
func (sec *Secrets) checkReaders(ctx context.Context, s *Session, ns dsv.Namespace, inherits []dsv.Namespace) error {
	record, err := sec.appliedInheritance(ns)
	added := slices.DeleteFunc(slices.Clone(inherits), func(layer dsv.Namespace) bool { return slices.Contains(record.Inherits, layer) })
	if err != nil || len(added) == 0 {
		return err
	}
	var names []string
	err = sec.throttledView(ctx, s.Caller.Account, 0, func(tx store.Txn) error {
		now := time.Now().UnixMicro()
		live, _, err := meta.List(tx, sec.partitions.PartitionOf(ns), meta.ListQuery{NS: ns, Limit: dotenv.MaxSecret, Now: now})
		keys := lists.Map(live, func(n meta.Listed) dsv.Key { return n.Key })
		names = sec.partitions.Tokens().LockedOut(ns, keys, added, sec.partitions.Protected(), now)
		return err
	})
	if err != nil || len(names) == 0 {
		return err
	}
	const maxNamed = 10
	who := fmt.Sprint(len(names), " of its tokens and bindings")
	if s.Can(OnCluster()) {
		who += " (" + strings.Join(names[:min(len(names), maxNamed)], ", ") + ")"
	}
	return dsv.E(dsv.KindConflict, dsv.CodeReadersLockedOut, fmt.Sprintf(
		"%s could no longer be read by %s: first give them the same rights to read and list in %s", ns, who, layers.Join(added)))
}

// Environments returns the recorded environments that the caller may list.
func (sec *Secrets) Environments(ctx context.Context, s *Session, o dsv.EnvironmentsOptions) (dsv.Environments, error) {
	out := dsv.Environments{Environments: []dsv.Inheritance{}}
	tree, err := auth.ParsePrefix(o.Below)
	if err != nil {
		return out, err
	}
	s.Recorder.Annotate(audit.Entry{Operation: dsv.AuditList, Detail: "environments"})
	if !o.Layer.IsZero() {
		if err := s.Authorize(s.accessToLayers(o.Layer)); err != nil {
			return out, err
		}
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	if err := sec.waitAllPartitions(ctx, dsv.Strict); err != nil {
		return out, err
	}
	add := func(record dsv.Inheritance) error {
		ns := record.Namespace
		switch {
		case !tree.Covers(ns), !o.Layer.IsZero() && ns != o.Layer && !slices.Contains(record.Inherits, o.Layer):
		case ns == o.Layer, s.mayListEnvironment(ns):
			out.Environments = append(out.Environments, dsv.Inheritance{Namespace: ns, Recorded: true, Inherits: record.Inherits})
			return s.Charge(dsv.MaxNamespace * (1 + len(record.Inherits)))
		case !o.Layer.IsZero():
			out.Hidden++
		}
		return nil
	}
	err = sec.throttledView(ctx, s.Caller.Account, 0, func(tx store.Txn) error {
		for p := range dsv.Partition(sec.partitions.Count()) {
			if err := meta.EachEnvironment(tx, p, add); err != nil {
				return err
			}
		}
		return nil
	})
	slices.SortFunc(out.Environments, func(a, b dsv.Inheritance) int { return strings.Compare(a.Namespace.String(), b.Namespace.String()) })
	return out, err
}

// Effect says what a change in a namespace will do to the environments that have it as a layer.
func (sec *Secrets) Effect(ctx context.Context, s *Session, ns dsv.Namespace, change dsv.PlannedChange) (out dsv.Effect, err error) {
	defer func() { err = request.WithOp(err, "effect", ns.String()) }()
	if len(change.Keys) > dotenv.MaxSecret {
		return out, dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, fmt.Sprintf("one request can name at most %d keys", dotenv.MaxSecret))
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	users, err := sec.Environments(ctx, s, dsv.EnvironmentsOptions{Layer: ns})
	if err != nil {
		return out, err
	}
	// This node has just reached the end of every partition.
	err = sec.newLayeredRead(s, dsv.EnvironmentOptions{Consistency: dsv.Local}, false).run(ctx, nil, func(src *layerSource) (err error) {
		out, err = layers.Effect(ctx, src, ns, change, users)
		return err
	})
	return out, err
}
