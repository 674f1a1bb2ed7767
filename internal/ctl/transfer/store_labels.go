package transfer

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// A transaction sets the labels of only a few secrets, so a plan begins with small requests. A reader between two of
// them would get some old values and some new ones. Therefore the secrets that exist get their labels first, and then
// their values change together. A new secret gets its labels with its value, since that needs no right to update.

// joinLabeled joins the requests that only their labels have kept apart. rows has the state of each value, in order.
func joinLabeled(requests []*planRequest, rows []dsv.Reference) (joined []*planRequest) {
	var lastRows []dsv.Reference
	for _, q := range requests {
		own := rows[:len(q.Values)]
		rows = rows[len(own):]
		if len(joined) > 0 {
			last := joined[len(joined)-1]
			if both := slices.Concat(lastRows, own); last.canTake(q, both) {
				last.take(q, both)
				lastRows = both
				continue
			}
		}
		joined = append(joined, q)
		lastRows = own
	}
	return joined
}

// canTake reports whether two requests fit one transaction. rows are those of both.
func (q *planRequest) canTake(next *planRequest, rows []dsv.Reference) bool {
	count := func(state string) int {
		return lists.Count(rows, func(r dsv.Reference) bool { return r.State == state })
	}
	fits := len(rows) <= dsv.MaxBatchOps && q.size+next.size <= dsv.MaxBatchBytes && count(dsv.RefNew) <= dsv.MaxLabeledOps
	return q.ns == next.ns && fits
}

func (q *planRequest) take(next *planRequest, rows []dsv.Reference) {
	q.Text = append(q.Text, next.Text...)
	q.Values = append(q.Values, next.Values...)
	q.size += next.size
	for i, op := range q.Values {
		if op.Metadata != nil && rows[i].State == dsv.RefChanged {
			q.relabeled = append(q.relabeled, dsv.Op{Key: op.Key, Metadata: op.Metadata})
		}
		if rows[i].State != dsv.RefNew { // A secret that has its value already keeps its own labels.
			q.Values[i].Metadata = nil
		}
	}
}

// store sets the labels that do not go with the values, and then stores those.
func (q *planRequest) store(ctx context.Context, t Target) (dsv.Env, error) {
	for _, op := range q.relabeled {
		if _, err := t.Client.SetMetadata(ctx, dsv.Path{NS: q.ns, Key: op.Key}, *op.Metadata, nil); err != nil {
			return dsv.Env{}, err
		}
	}
	return preflight.Env(ctx, t.Client, t.Note, q.ns, q.EnvRequest)
}
