package transfer

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/migrate"
)

// newCopy is a secret that the target's list lacks.
type newCopy struct {
	*pair
	from    dsv.Path
	planned pair     // takes the place of pair once the imports are written
	imports []dsv.Op // nil if the secret cannot share a batch, and in a dry run
	size    int
}

// importNew imports new secrets in batches, and sets their changes. Batches only save work, so syncSecret must follow
// for each secret that is left without a change.
func (s *Sync) importNew(ctx context.Context, work []*pair) error {
	all := lists.FilterMap(work, func(p *pair) (*newCopy, bool) {
		_, isListed := s.target.secrets[p.name]
		return &newCopy{pair: p, from: s.source.secrets[p.name].Path, planned: *p}, !isListed
	})
	histories := migrate.ListHistories(ctx, s.Source, lists.Map(all, func(c *newCopy) dsv.Path { return c.from })...)
	err := forEach(ctx, s.Note, "checked", len(all), func(ctx context.Context, i int) error {
		c := all[i]
		source, err := histories.Of(ctx, c.from)
		if err != nil {
			return sourceError(err)
		}
		c.size = source.Size()
		_, err = s.follow(ctx, &c.planned, source, migrate.History{}, func(ops []dsv.Op) error {
			if !slices.ContainsFunc(ops, func(op dsv.Op) bool { return !addsVersion(op) }) {
				c.imports = withKey(ops, c.path.Key)
			}
			return nil
		})
		if s.DryRun {
			*c.pair = c.planned
		}
		return err
	})
	if err != nil {
		return err
	}

	all = slices.DeleteFunc(all, func(c *newCopy) bool { return c.imports == nil })
	var groups [][]*newCopy
	for _, batch := range inBatches(all, func(c *newCopy) (dsv.Namespace, int) { return c.from.NS, c.size }) {
		groups = slices.AppendSeq(groups, slices.Chunk(batch, dsv.MaxSyncOps))
	}
	size := func(i int) (ops, bytes int) {
		for _, c := range groups[i] {
			bytes += c.size
		}
		return len(groups[i]), bytes
	}
	count := s.Note.Counter("imported", len(all))
	return fanout.Writes(ctx, len(groups), size, func(ctx context.Context, i int) error {
		if err := s.importTogether(ctx, groups[i]); err != nil && !isRefusal(err) {
			return err
		}
		count(len(groups[i]))
		return nil
	})
}

// importTogether is apply for new secrets of one namespace.
func (s *Sync) importTogether(ctx context.Context, group []*newCopy) error {
	imports := lists.Map(group, func(c *newCopy) []dsv.Op { return c.imports })
	_, values, err := addValues(ctx, s.Source, group[0].from.NS, imports)
	defer wipe(values)
	if err != nil {
		return sourceError(err)
	}
	since := map[dsv.Key]string{}
	for _, batch := range importBatches(imports) {
		for i, op := range batch {
			if batch[i].IfUnchangedSince = since[op.Key]; since[op.Key] == "" {
				batch[i].IfLastVersion = new(uint64)
			}
		}
		done, err := s.Target.Batch(ctx, group[0].path.NS, batch, nil)
		if err != nil {
			return err
		}
		for _, op := range batch {
			since[op.Key] = done.Position.String()
		}
	}
	for _, c := range group {
		*c.pair = c.planned
	}
	return nil
}
