package transfer

import (
	"context"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/migrate"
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
	groups := inBatches(secrets, func(s *MovedSecret) (dsv.Namespace, int) { return s.From.NS, s.History.Size() })
	faults := make([][]dsv.Fault, len(groups))
	size := func(i int) (ops, bytes int) {
		for _, s := range groups[i] {
			bytes += s.History.Size()
		}
		return len(groups[i]), bytes
	}
	err := fanout.Writes(ctx, len(groups), size, func(ctx context.Context, i int) (err error) {
		faults[i], err = do(&moveGroup{m.Client, groups[i], count}, ctx)
		return err
	})
	return slices.Concat(faults...), err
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
	copies := migrate.ListHistories(ctx, g.client, lists.Map(together, func(s *MovedSecret) dsv.Path { return s.Path })...)
	return g.each(ctx, func(ctx context.Context, s *MovedSecret) (*dsv.Fault, error) {
		if !hasSameValues[s] {
			return copyAndCompare(ctx, s)
		}
		valuesAreCompared := func(context.Context, uint64) (string, error) { return "", nil }
		difference, asOf, err := s.CompareWith(ctx, s.History, copies, valuesAreCompared)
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
	imports := lists.Map(secrets, func(s *MovedSecret) []dsv.Op { return withKey(s.History.ImportOps(), s.Path.Key) })
	gets, originals, err := addValues(ctx, g.client, from, imports)
	defer wipe(originals)
	if err != nil {
		return nil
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

// purge purges the old names whose copies are still there.
func (g *moveGroup) purge(ctx context.Context) ([]dsv.Fault, error) {
	to := g.secrets[0].Path.NS
	isUnchanged := g.unchanged(ctx, to)
	hasCopy := func(s *MovedSecret) bool { return s.comparedAt != nil && isUnchanged(s.Path, *s.comparedAt) }
	together := slices.DeleteFunc(slices.Clone(g.secrets), func(s *MovedSecret) bool { return !hasCopy(s) })
	purged := map[*MovedSecret]bool{}
	for batch := range slices.Chunk(together, dsv.MaxMoveOps) {
		_, err := g.client.Batch(ctx, batch[0].From.NS, lists.Map(batch, (*MovedSecret).purgeOp), nil)
		if isRefusal(err) { // Single purges find the cause, and work below format.BatchedMoves too.
			continue
		}
		if err != nil {
			return nil, err
		}
		maps.Copy(purged, lists.Set(batch))
	}
	return g.each(ctx, func(ctx context.Context, s *MovedSecret) (*dsv.Fault, error) {
		if purged[s] {
			return nil, nil
		}
		if !hasCopy(s) {
			if fault, err := checkCopy(ctx, s); fault != nil || err != nil {
				return fault, err
			}
		}
		return purgeSource(ctx, s)
	})
}
