package transfer

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/meta"
)

// moveGroup is neighbouring secrets of one namespace that share their requests. Lists and batches only save work:
// whatever they cannot settle for a secret is done for it alone.
type moveGroup struct {
	client  *client.Client
	secrets []*MovedSecret
	count   func(n int)
}

// inGroups calls do for groups whose values fit one batch, and shows the progress.
func (m *Move) inGroups(
	ctx context.Context, verb string, secrets []*MovedSecret, do func(*moveGroup, context.Context) ([]dsv.Fault, error),
) ([]dsv.Fault, error) {
	count := m.Note.Counter(verb, len(secrets))
	groups := inBatches(secrets, func(s *MovedSecret) (dsv.Namespace, int) { return s.From.NS, s.size() })
	faults, err := fanout.Map(ctx, fanout.Batches, groups, func(ctx context.Context, group []*MovedSecret) ([]dsv.Fault, error) {
		return do(&moveGroup{m.Client, group, count}, ctx)
	})
	return slices.Concat(faults...), err
}

// size bounds the bytes of all values of a secret.
func (s *MovedSecret) size() (bytes int) {
	for _, v := range s.History.Versions {
		if !v.Destroyed {
			bytes += v.PaddedSize
		}
	}
	return bytes
}

// each calls do for all secrets of the group, and returns their faults.
func (g *moveGroup) each(ctx context.Context, do func(context.Context, *MovedSecret) (*dsv.Fault, error)) ([]dsv.Fault, error) {
	found, err := fanout.Map(ctx, fanout.Requests, g.secrets, func(ctx context.Context, s *MovedSecret) (*dsv.Fault, error) {
		fault, err := do(ctx, s)
		if err == nil {
			g.count(1)
		}
		return fault, err
	})
	return presentFaults(found), err
}

// unchanged lists the part of a namespace that has the group's keys. The result reports whether a secret is surely
// unchanged since an offset.
func (g *moveGroup) unchanged(ctx context.Context, ns dsv.Namespace) func(dsv.Path, dsv.Position) bool {
	changedAt := map[string]int64{}
	if len(g.secrets) > 1 {
		o := dsv.ListOptions{After: g.secrets[0].after, Limit: 2 * dsv.MaxBatchOps, Deleted: true, SyncMarks: true}
		page, _ := g.client.List(ctx, ns, &o) // The token need not have the right.
		for _, name := range page.Names {
			changedAt[name.Key] = name.Changed
		}
	}
	return func(p dsv.Path, since dsv.Position) bool {
		at := changedAt[p.Key.String()]
		isSameLog := at/dsv.LogPlaces == since.Offset/dsv.LogPlaces
		return p.NS == ns && at != 0 && isSameLog && at <= since.Offset
	}
}

// copy copies and compares the secrets.
func (g *moveGroup) copy(ctx context.Context) ([]dsv.Fault, error) {
	// The user may have taken long to confirm the plan, and an outdated copy would be live under the new name.
	isUnchanged := g.unchanged(ctx, g.secrets[0].From.NS)
	together := slices.DeleteFunc(slices.Clone(g.secrets), func(s *MovedSecret) bool {
		isNewWithVersions := s.State == migrate.New && len(s.History.Versions) > 0
		goesWithGroup := s.Path == dsv.Path{NS: g.secrets[0].Path.NS, Key: s.From.Key}
		return !isNewWithVersions || !goesWithGroup || !isUnchanged(s.From, s.History.Origin.Metadata.Position)
	})
	hasSameValues := g.copyTogether(ctx, together)
	return g.each(ctx, func(ctx context.Context, s *MovedSecret) (*dsv.Fault, error) {
		if !hasSameValues[s] {
			return copyAndCompare(ctx, s)
		}
		valuesAreCompared := func(context.Context, uint64) (string, error) { return "", nil }
		difference, asOf, err := s.CompareWith(ctx, s.History, valuesAreCompared)
		if difference != "" || err != nil { // A version may have expired on both sides since the plan.
			return copyAndCompare(ctx, s)
		}
		s.comparedAt = &asOf
		return nil, nil
	})
}

// copyTogether imports secrets that keep their keys in batches, and reads their values back. It returns the secrets whose values have all
// arrived. After any failure it returns none, since a copy of a single secret resumes its import and explains a refusal.
func (g *moveGroup) copyTogether(ctx context.Context, secrets []*MovedSecret) map[*MovedSecret]bool {
	if len(secrets) == 0 {
		return nil
	}
	from, to := secrets[0].From.NS, secrets[0].Path.NS
	imports := lists.Map(secrets, func(s *MovedSecret) []dsv.Op { return s.History.ImportOps() })
	var gets []dsv.Op
	var withValue []*dsv.Op
	for i, ops := range imports {
		for j := range ops {
			ops[j].Key = secrets[i].Path.Key
			if ops[j].HasValue() {
				gets = append(gets, dsv.Op{Kind: dsv.OpGet, Key: ops[j].Key, Version: ops[j].Import.Version})
				withValue = append(withValue, &ops[j])
			}
		}
	}
	originals, err := migrate.GetAll(ctx, g.client, from, gets)
	defer wipe(originals)
	if err != nil {
		return nil
	}
	for i, found := range originals {
		withValue[i].Value = found.Value
	}
	for _, batch := range importBatches(imports) {
		if _, err := g.client.Batch(ctx, to, batch, nil); err != nil {
			return nil
		}
	}
	copies, err := migrate.GetAll(ctx, g.client, to, gets)
	defer wipe(copies)
	if err != nil || !slices.EqualFunc(originals, copies, func(a, b dsv.Found) bool { return a.Value.Equal(b.Value) }) {
		return nil
	}
	return lists.Set(secrets)
}

func wipe(all []dsv.Found) {
	for _, found := range all {
		found.Value.Wipe()
	}
}

// importBatches arranges the imports of several secrets. A batch takes each key once, so all first versions come
// first, and then all second ones.
func importBatches(imports [][]dsv.Op) (batches [][]dsv.Op) {
	for round := 0; ; round++ {
		ops := lists.FilterMap(imports, func(ops []dsv.Op) (dsv.Op, bool) { return ops[min(round, len(ops)-1)], round < len(ops) })
		if len(ops) == 0 {
			return batches
		}
		intervals, labeled := 0, 0
		for i, op := range ops {
			hasLabels := op.Metadata != nil && !op.Metadata.Labels.IsZero()
			intervals += len(op.Import.Intervals)
			if i == 0 || intervals > meta.MaxNamedInBatch || hasLabels && labeled == dsv.MaxLabeledOps {
				batches = append(batches, nil)
				intervals = len(op.Import.Intervals)
				labeled = 0
			}
			if hasLabels {
				labeled++
			}
			batches[len(batches)-1] = append(batches[len(batches)-1], op)
		}
	}
}

// purge purges the old names whose copies are still there. The log takes each move as a transaction of its own.
func (g *moveGroup) purge(ctx context.Context) ([]dsv.Fault, error) {
	isUnchanged := g.unchanged(ctx, g.secrets[0].Path.NS)
	return g.each(ctx, func(ctx context.Context, s *MovedSecret) (*dsv.Fault, error) {
		if s.comparedAt == nil || !isUnchanged(s.Path, *s.comparedAt) {
			if fault, err := checkCopy(ctx, s); fault != nil || err != nil {
				return fault, err
			}
		}
		return purgeSource(ctx, s)
	})
}
