package transfer

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/meta"
)

func withKey(ops []dsv.Op, key dsv.Key) []dsv.Op {
	for i := range ops {
		ops[i].Key = key
	}
	return ops
}

// addValues gives the imports of several secrets their values, which it reads under the same keys in a namespace.
// It returns the gets that it has made, and their results, which the caller wipes.
func addValues(ctx context.Context, c *client.Client, from dsv.Namespace, imports [][]dsv.Op) (gets []dsv.Op, values []dsv.Found, err error) {
	var withValue []*dsv.Op
	for _, ops := range imports {
		for i, op := range ops {
			if op.HasValue() {
				gets = append(gets, dsv.Op{Kind: dsv.OpGet, Key: op.Key, Version: op.Import.Version})
				withValue = append(withValue, &ops[i])
			}
		}
	}
	if values, err = migrate.GetAll(ctx, c, from, gets); err != nil {
		return nil, values, err
	}
	for i, found := range values {
		withValue[i].Value = found.Value
	}
	return gets, values, nil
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

// isRefusal reports whether a batch has had no effect for a reason that may concern only some of its secrets, or the
// batch as such.
func isRefusal(err error) bool {
	switch dsv.KindOf(err) {
	case dsv.KindInvalid, dsv.KindTooLarge, dsv.KindDenied, dsv.KindNotFound, dsv.KindGone, dsv.KindConflict, dsv.KindPrecondition:
		return true
	}
	return false
}
