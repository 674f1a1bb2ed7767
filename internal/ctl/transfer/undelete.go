package transfer

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/history"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// Undeletion brings back deleted secrets in and below a namespace. It needs only routes that every release has.
// Call Plan, and then Run.
type Undeletion struct {
	Undo
	Rights    *auth.Caller // of the client
	Namespace dsv.Namespace
	Since     time.Time // zero for the newest run of deletes by one caller, whose start Plan then puts here

	// Plan sets these.
	Deletes map[dsv.Path]dsv.LastChange // the delete that each step undoes
	Latest  time.Time                   // the start of the newest run of deletes, if the steps undo earlier ones too; or else zero
	Skipped int                         // secrets that are not live, and have no step
}

// Plan sets the steps, and refuses all if the token lacks the right for one of them. It writes nothing.
func (u *Undeletion) Plan(ctx context.Context) error {
	if err := requireListAll(u.Rights, u.Namespace, true); err != nil {
		return err
	}
	if err := preflight.CheckNoneHidden(ctx, u.Client, u.Namespace.String()); err != nil {
		return err
	}
	listed, err := migrate.Cluster{Client: u.Client, Namespace: u.Namespace.String(), Below: true}.List(ctx, dsv.ListOptions{Deleted: true})
	if err != nil {
		return err
	}
	if len(listed) == 0 {
		return dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there is no secret in or below "+u.Namespace.String()+": check the namespace")
	}
	listed = slices.DeleteFunc(listed, func(l migrate.Listed) bool { return !l.Deleted || l.Version == 0 })
	all, err := u.deletionsOf(ctx, listed)
	if err != nil {
		return err
	}
	for _, d := range all {
		if meta.IsAhead(d.At.UnixMicro(), time.Now().UnixMicro()) {
			return request.ClockAheadError("it is not known when " + d.Path.String() + " was deleted, unless this machine's clock is behind")
		}
	}
	if u.Since.IsZero() && len(all) > 0 {
		all = history.NewestBurst(all)
		u.Since = all[len(all)-1].At.Time
	}
	if burst := history.NewestBurst(all); len(burst) > 0 {
		start := burst[len(burst)-1].At.Time
		if slices.ContainsFunc(all, func(d history.Deletion) bool { return d.At.Before(start) && !d.At.Before(u.Since) }) {
			u.Latest = start
		}
	}
	chosen := map[dsv.Path]dsv.RollbackStep{}
	for _, d := range all {
		if !d.At.Before(u.Since) {
			chosen[d.Path] = d.Step(time.Now())
		}
	}
	var faults []dsv.Fault
	for _, l := range listed {
		step, isChosen := chosen[l.Path]
		if !isChosen {
			u.Skipped++
			continue
		}
		u.Steps = append(u.Steps, Step{Path: l.Path, RollbackStep: step, plannedAt: l.Position})
		if fault := requireVerbs(u.Rights, auth.Undelete, l.Path); fault != nil && step.Op != nil {
			faults = append(faults, *fault)
		}
	}
	if len(faults) > 0 {
		return refusal(faults, "nothing was undeleted")
	}
	return nil
}

// deletionsOf reads the histories of secrets that are not live, and sets Deletes.
func (u *Undeletion) deletionsOf(ctx context.Context, listed []migrate.Listed) (all []history.Deletion, _ error) {
	var mu sync.Mutex
	u.Deletes = map[dsv.Path]dsv.LastChange{}
	histories := migrate.ListHistories(ctx, u.Client, lists.Map(listed, func(l migrate.Listed) dsv.Path { return l.Path })...)
	err := forEach(ctx, u.Note, "checked", len(listed), func(ctx context.Context, i int) error {
		h, err := histories.Versions(ctx, listed[i].Path)
		if d, isDeleted := history.DeletionOf(listed[i].Path, h.Versions); isDeleted {
			mu.Lock()
			defer mu.Unlock()
			all = append(all, d)
			u.Deletes[d.Path] = dsv.LastChange{At: d.At, Action: d.Action, Author: d.Author, AuthorName: h.Authors[d.Author]}
		}
		return err
	})
	return all, err
}
