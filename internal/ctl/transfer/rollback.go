package transfer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// Rollback restores one namespace to its state at a given time. The cluster plans the steps, by the rules of package
// history, and the client supplies the values. Call Plan, Run and Wipe.
type Rollback struct {
	Undo
	Namespace dsv.Namespace
	At        time.Time
	Except    []string // keys or patterns that stay as they are

	Partial bool // Plan sets it, as in dsv.RollbackPlan.

	except  patterns
	planned []Step // before any value was read
}

// Plan sets the steps, and reads their values. It writes nothing.
func (r *Rollback) Plan(ctx context.Context) (err error) {
	r.except = patterns{list: r.Except, target: r.Namespace.String(), fromCluster: true}
	if r.planned, err = r.fetch(ctx); err != nil {
		return err
	}
	if err := r.checkNames(ctx); err != nil {
		return err
	}
	r.Steps = slices.Clone(r.planned)
	if !slices.ContainsFunc(r.Steps, isRestore) {
		return nil
	}
	view, err := preflight.FetchProtection(ctx, r.Client)
	if err != nil {
		return err
	}
	if err := view.CheckWrite(r.Namespace); err != nil {
		return err
	}
	if err := r.readOldValues(ctx); err != nil {
		return err
	}
	return r.dropUnchanged(ctx)
}

func isRestore(s Step) bool { return s.Action == dsv.StepRestore }

// fetch returns the steps of all pages, without those of Except.
func (r *Rollback) fetch(ctx context.Context) (steps []Step, _ error) {
	o := dsv.RollbackOptions{At: r.At}
	for {
		page, err := r.Client.PlanRollback(ctx, r.Namespace, o)
		if err != nil {
			return nil, err
		}
		r.Partial = page.Partial
		for _, step := range page.Steps {
			key, err := dsv.ParseKey(step.Key)
			if err != nil {
				return nil, err
			}
			if !r.except.match(step.Key) {
				steps = append(steps, Step{Path: dsv.Path{NS: r.Namespace, Key: key}, RollbackStep: step, plannedAt: page.Position})
			}
		}
		if page.Next <= o.After {
			return steps, nil
		}
		o.After = page.Next
	}
}

// checkNames refuses a misspelt namespace or pattern. A pattern may well name a key that needs no step.
func (r *Rollback) checkNames(ctx context.Context) error {
	if len(r.planned) > 0 && len(r.except.unmatched()) == 0 {
		return nil
	}
	listed, err := migrate.Cluster{Client: r.Client, Namespace: r.Namespace.String()}.List(ctx, dsv.ListOptions{Deleted: true, SyncMarks: true})
	if err != nil {
		return err
	}
	if len(listed) == 0 {
		return dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there is no secret in "+r.Namespace.String()+", and a rollback does not reach below it: check the namespace")
	}
	for _, l := range listed {
		r.except.match(l.Key)
	}
	return unmatchedError(r.except.unmatched())
}

// valueRead is the read of one version whose value a step needs.
type valueRead struct {
	step    *Step
	version uint64
}

// readOldValues reads the values to restore. It marks a step as blocked if its value cannot be read.
func (r *Rollback) readOldValues(ctx context.Context) error {
	var wanted []valueRead
	for i, s := range r.Steps {
		if isRestore(s) {
			wanted = append(wanted, valueRead{&r.Steps[i], s.Version})
		}
	}
	return r.read(ctx, "read", wanted, func(s *Step, value dsv.Secret, err *dsv.Error) {
		s.value = value
		if err != nil {
			s.Action = dsv.StepBlocked
			s.Op = nil
			s.Reason = dsv.Obstacle(err.Code)
			s.Detail = fmt.Sprintf("version %d cannot be read: %s", s.Version, cmp.Or(err.Detail, string(err.Code)))
		}
	})
}

// dropUnchanged removes the steps of secrets whose current value equals the old one.
// If the current value cannot be read, the step stays.
func (r *Rollback) dropUnchanged(ctx context.Context) error {
	var wanted []valueRead
	for i, s := range r.Steps {
		if isRestore(s) && s.Compare {
			wanted = append(wanted, valueRead{&r.Steps[i], s.Current})
		}
	}
	same := map[string]bool{}
	err := r.read(ctx, "compared", wanted, func(s *Step, present dsv.Secret, err *dsv.Error) {
		defer present.Wipe()
		if err == nil && present.Equal(s.value) {
			same[s.Key] = true
			s.value.Wipe()
		}
	})
	r.Steps = slices.DeleteFunc(r.Steps, func(s Step) bool { return same[s.Key] })
	return err
}

// read calls got with each value, or with an error that concerns only that value.
func (r *Rollback) read(ctx context.Context, verb string, wanted []valueRead, got func(*Step, dsv.Secret, *dsv.Error)) error {
	count := r.Note.Counter(verb, len(wanted))
	get := func(w valueRead) dsv.Op { return dsv.Op{Kind: dsv.OpGet, Key: w.step.Path.Key, Version: w.version} }
	for _, batch := range inBatches(wanted, func(w valueRead) (dsv.Namespace, int) { return r.Namespace, w.step.PaddedSize }) {
		size := len(batch)
		for len(batch) > 0 {
			result, err := r.Client.Batch(ctx, r.Namespace, lists.Map(batch, get), nil)
			if i, named := failedItem(err, len(batch)); named {
				got(batch[i].step, dsv.Secret{}, dsv.AsError(err))
				batch = slices.Delete(batch, i, i+1)
				continue
			}
			if err != nil {
				return err
			}
			for i, found := range result.Found {
				got(batch[i].step, found.Value, nil)
			}
			batch = nil
		}
		count(size)
	}
	return nil
}

// Run is like [Undo.Run], but first checks that the plan is still the same.
// The conditions of a transaction cover only its own keys.
func (r *Rollback) Run(ctx context.Context) error {
	now, err := r.fetch(ctx)
	if err != nil {
		return err
	}
	isSkipped := func(s Step) bool { return s.Action == dsv.StepSkip }
	same := func(a, b Step) bool {
		return a.Key == b.Key && a.Action == b.Action && a.Version == b.Version && a.Current == b.Current
	}
	r.planned = slices.DeleteFunc(r.planned, isSkipped)
	if !slices.EqualFunc(r.planned, slices.DeleteFunc(now, isSkipped), same) {
		return changedMeanwhile(r.Namespace, "nothing was rolled back")
	}
	return r.Undo.Run(ctx)
}

// Wipe overwrites the values.
func (r *Rollback) Wipe() {
	for _, s := range r.Steps {
		s.value.Wipe()
	}
}
