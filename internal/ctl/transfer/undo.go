package transfer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// Step is what an [Undo] does with one secret.
type Step struct {
	Path dsv.Path
	dsv.RollbackStep

	plannedAt dsv.Position // the offset of the state from which the step was planned
	value     dsv.Secret   // to restore
}

func (s Step) isBlocked() bool { return s.Op == nil && s.Action != dsv.StepSkip }

// Undo carries out the steps of a [Rollback] or an [Undeletion], in as few transactions as they fit in.
type Undo struct {
	Client *client.Client
	Note   output.NoteFunc

	Steps  []Step   // The plan sets them, sorted by namespace.
	Before dsv.Time // Run sets it to the last instant before its first write.

	mu        sync.Mutex // guards Before and shortened
	shortened int        // values to which a limit has given an earlier expiry than their steps name
}

// Writes returns the steps that change something.
func (u *Undo) Writes() []Step {
	return lists.FilterMap(u.Steps, func(s Step) (Step, bool) { return s, s.Op != nil })
}

// Transactions returns the writes as Run sends them.
func (u *Undo) Transactions() [][]Step {
	return inBatches(u.Writes(), func(s Step) (dsv.Namespace, int) { return s.Path.NS, s.value.Len() })
}

// inBatches splits items into batches that fit the limits of a request.
// describe returns an item's namespace and the size of its value.
func inBatches[T any](items []T, describe func(T) (dsv.Namespace, int)) (batches [][]T) {
	var open dsv.Namespace
	bytes := 0
	for _, item := range items {
		ns, size := describe(item)
		if len(batches) == 0 || ns != open || len(batches[len(batches)-1]) == dsv.MaxBatchOps || bytes+size > dsv.MaxBatchBytes {
			batches = append(batches, nil)
			open = ns
			bytes = 0
		}
		batches[len(batches)-1] = append(batches[len(batches)-1], item)
		bytes += size
	}
	return batches
}

// Refusal returns an error that names each blocked step, or nil.
func (u *Undo) Refusal() error {
	faults := lists.FilterMap(u.Steps, func(s Step) (dsv.Fault, bool) {
		return *faultOf(s.Path, dsv.Code(s.Reason), "cannot be restored: %s", s.Detail), s.isBlocked()
	})
	if len(faults) == 0 {
		return nil
	}
	keys := lists.FilterMap(u.Steps, func(s Step) (string, bool) { return s.Key, s.isBlocked() })
	detail := fmt.Sprintf("nothing was changed, because %s cannot be restored. To roll back the rest, add --except %s",
		output.Pluralize(len(faults), "secret"), strings.Join(keys, ","))
	return &dsv.Error{Kind: dsv.KindConflict, Code: dsv.CodeUnprocessable, Faults: faults, Detail: detail}
}

// Run writes the steps, unless one is blocked. A whole transaction fails if one of its secrets has changed since the plan.
func (u *Undo) Run(ctx context.Context) error {
	if err := u.Refusal(); err != nil {
		return err
	}
	total := len(u.Writes())
	count := u.Note.Counter("changed", total)
	var done atomic.Int64
	namespaces := map[dsv.Namespace][][]Step{}
	for _, steps := range u.Transactions() {
		namespaces[steps[0].Path.NS] = append(namespaces[steps[0].Path.NS], steps)
	}
	order := slices.SortedFunc(maps.Keys(namespaces), func(a, b dsv.Namespace) int { return strings.Compare(a.String(), b.String()) })
	size := func(i int) (ops, bytes int) {
		for _, s := range slices.Concat(namespaces[order[i]]...) {
			ops, bytes = ops+1, bytes+s.value.Len()
		}
		return ops, bytes
	}
	// A failure lets the namespaces under way end, so that their outcome is known.
	err := fanout.Writes(ctx, len(order), size, func(_ context.Context, i int) error {
		for _, steps := range namespaces[order[i]] {
			if err := u.commit(ctx, steps); err != nil {
				return err
			}
			done.Add(int64(len(steps)))
			count(len(steps))
		}
		return nil
	})
	if err != nil {
		if done.Load() > 0 {
			u.Note("%d of %d were done before this error", done.Load(), total)
		}
		return err
	}
	if u.shortened > 0 {
		u.Note("WARNING: a TTL limit has set a new expiry on %s: dsvctl secret list shows when", output.Pluralize(u.shortened, "secret"))
	}
	return nil
}

func (u *Undo) commit(ctx context.Context, steps []Step) error {
	seen := map[dsv.Key]dsv.Position{}
	var ops []dsv.Op
	for _, s := range steps {
		op := *s.Op
		op.Value = s.value
		ops = append(ops, op)
		seen[op.Key] = s.plannedAt
	}
	result, err := u.Client.Batch(ctx, steps[0].Path.NS, preflight.OpsIfUnchanged(seen, ops), nil)
	overtaken := []dsv.Code{dsv.CodeVersionMismatch, dsv.CodeExists, dsv.CodeNotFound, dsv.CodeExpired, dsv.CodeDestroyed}
	if slices.Contains(overtaken, dsv.CodeOf(err)) {
		var changed fmt.Stringer = steps[0].Path.NS
		if i, named := failedItem(err, len(steps)); named {
			changed = steps[i].Path
		}
		return changedMeanwhile(changed, "this transaction changed nothing")
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for i, w := range result.Written {
		if ops[i].Kind != dsv.OpDelete && !w.Expires.IsZero() && !w.Expires.Equal(ops[i].Expires.Time) {
			u.shortened++
		}
		before := cmp.Or(w.ValidFrom, w.PreviousValidTo).Add(-time.Microsecond)
		if u.Before.IsZero() || before.Before(u.Before.Time) {
			u.Before.Time = before
		}
	}
	return err
}

// failedItem returns the index of the operation that an error of a batch is about, and false if it names none.
func failedItem(err error, length int) (int, bool) {
	if err == nil {
		return 0, false
	}
	i := dsv.AsError(err).Index - 1
	return i, 0 <= i && i < length
}

func changedMeanwhile(what fmt.Stringer, outcome string) error {
	return dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch, fmt.Sprintf("%s has changed since the plan was made, so %s", what, outcome))
}
