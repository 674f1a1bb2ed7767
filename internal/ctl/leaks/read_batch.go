package leaks

import (
	"context"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// getAll reads versions in batches. A batch gives all or none, so the versions of one that fails are
// read singly: one may be denied or gone, all may be too large together, or a node of release 0.6
// may refuse two versions of one key.
func (r *Reader) getAll(ctx context.Context, wanted []Version) ([]Version, error) {
	batches := batchesOf(wanted)
	answers := make([][]Version, len(batches))
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrent / 2) // A node bounds the memory that one caller's requests take.
	for i, batch := range batches {
		group.Go(func() (err error) {
			if answers[i], err = r.getBatch(groupCtx, batch); concernsAll(err) {
				return err
			}
			return groupCtx.Err()
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for i, batch := range batches {
		if answers[i] != nil {
			continue
		}
		var err error
		if answers[i], err = r.collect(ctx, batch, r.get); err != nil {
			return nil, err
		}
	}
	return slices.Concat(answers...), nil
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
	result, err := r.Client.Batch(ctx, batch[0].Path.NS, ops, nil)
	if err != nil {
		return nil, err
	}
	for i, found := range result.Found {
		versions = append(versions, batch[i].with(found))
	}
	return versions, nil
}
