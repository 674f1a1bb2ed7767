package leaks

import (
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/match"
	"github.com/dsvault/dsv/internal/ctl/migrate"
)

// getAll reads versions in batches. A batch gives all or none, so the versions of one that fails are
// read singly: one may be denied or gone, or a node of release 0.6 may refuse two versions of one key.
func (r *Reader) getAll(ctx context.Context, wanted []Version) ([]Version, error) {
	batches := batchesOf(wanted)
	answers, err := fanout.Map(ctx, fanout.Batches, batches, func(ctx context.Context, batch []Version) ([]Version, error) {
		versions, err := r.getBatch(ctx, batch)
		if concernsAll(err) {
			return nil, err
		}
		return versions, ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	for i, batch := range batches {
		if answers[i] != nil {
			continue
		}
		if answers[i], err = r.collect(ctx, batch, r.get); err != nil {
			return nil, err
		}
	}
	return slices.Concat(answers...), nil
}

// fewVersions of one namespace are read singly, which costs less than to list it for their marks.
const fewVersions = 8

// getNumbered reads versions that have a number and no mark yet, and keeps their order. listed may have some
// of their secrets.
func (r *Reader) getNumbered(ctx context.Context, wanted []Version, listed []migrate.Listed) ([]Version, error) {
	marks, err := r.marksOf(ctx, wanted, listed)
	if err != nil {
		return nil, err
	}
	var batched, alone []Version
	for _, v := range wanted {
		var isListed bool
		if v.Mark, isListed = marks[v.Path]; isListed {
			batched = append(batched, v)
		} else {
			alone = append(alone, v)
		}
	}
	if batched, err = r.getAll(ctx, batched); err != nil {
		return nil, err
	}
	if alone, err = r.collect(ctx, alone, r.get); err != nil {
		return nil, err
	}
	read := byID(slices.Concat(batched, alone))
	return lists.FilterMap(wanted, func(v Version) (Version, bool) {
		v, isRead := read[v.id()]
		return v, isRead
	}), nil
}

// marksOf returns the marks in listed, and lists the namespaces that have more than a few other versions. It leaves out
// those that it cannot list.
func (r *Reader) marksOf(ctx context.Context, versions []Version, listed []migrate.Listed) (map[dsv.Path]match.NotSecretMark, error) {
	marks := map[dsv.Path]match.NotSecretMark{}
	add := func(listed []migrate.Listed) {
		for _, l := range listed {
			marks[l.Path] = match.MarkOf(l.Labels)
		}
	}
	add(listed)
	counts := map[dsv.Namespace]int{}
	for _, v := range versions {
		if _, isListed := marks[v.Path]; !isListed {
			counts[v.Path.NS]++
		}
	}
	for ns, count := range counts {
		if count <= fewVersions {
			continue
		}
		more, err := migrate.Cluster{Client: r.Client, Namespace: ns.String()}.List(ctx, dsv.ListOptions{Deleted: true})
		if concernsAll(err) {
			return nil, err
		}
		add(more)
	}
	return marks, nil
}

// versionID names a version.
type versionID struct {
	path   dsv.Path
	number uint64
}

func (v Version) id() versionID { return versionID{v.Path, v.Number} }

func byID(versions []Version) map[versionID]Version {
	all := make(map[versionID]Version, len(versions))
	for _, v := range versions {
		all[v.id()] = v
	}
	return all
}

// batchesOf sorts versions by their namespaces, and splits them into batches.
func batchesOf(wanted []Version) (batches [][]Version) {
	slices.SortStableFunc(wanted, func(a, b Version) int {
		return strings.Compare(a.Path.NS.String(), b.Path.NS.String())
	})
	for _, v := range wanted {
		last := len(batches) - 1
		if last < 0 || batches[last][0].Path.NS != v.Path.NS || len(batches[last]) == dsv.MaxBatchOps {
			batches = append(batches, nil)
			last++
		}
		batches[last] = append(batches[last], v)
	}
	return batches
}

// getBatch reads versions of one namespace. They keep their marks, since a batch has no labels.
func (r *Reader) getBatch(ctx context.Context, batch []Version) (versions []Version, _ error) {
	ops := lists.Map(batch, func(v Version) dsv.Op {
		return dsv.Op{Kind: dsv.OpGet, Key: v.Path.Key, Version: v.Number}
	})
	results, err := migrate.GetAll(ctx, r.Client, batch[0].Path.NS, ops)
	if err != nil {
		return nil, err
	}
	for i, found := range results {
		versions = append(versions, batch[i].with(found))
	}
	return versions, nil
}
