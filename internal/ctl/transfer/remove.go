package transfer

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// Removal deletes or purges all secrets in and below a namespace. A purge includes their rotation records.
// Call Plan, and then Run.
type Removal struct {
	Client    *client.Client
	Rights    *auth.Caller // of the client
	Namespace dsv.Namespace
	Purge     bool
	Note      output.NoteFunc

	Secrets []migrate.Listed // Plan sets it
	Since   dsv.Time         // Run sets it to the time of its first delete of a live secret

	numRotationRecords int        // how many of the first Secrets are rotation records outside the namespace
	mu                 sync.Mutex // guards Since
}

func (r *Removal) tree() migrate.Cluster {
	return migrate.Cluster{Client: r.Client, Namespace: r.Namespace.String(), Below: true}
}

// Outcome is "deleted" or "purged".
func (r *Removal) Outcome() string {
	if r.Purge {
		return "purged"
	}
	return "deleted"
}

// Plan finds the secrets, and refuses the whole removal if the token's rights or a lock protect one of them.
// It writes nothing.
func (r *Removal) Plan(ctx context.Context) error {
	if err := requireListAll(r.Rights, r.Namespace, true); err != nil {
		return err
	}
	if err := preflight.CheckNoneHidden(ctx, r.Client, r.Namespace.String()); err != nil {
		return err
	}
	listed, err := r.tree().List(ctx, dsv.ListOptions{Deleted: true})
	if err != nil {
		return err
	}
	verb := auth.Delete
	var faults []dsv.Fault
	if r.Purge {
		verb = auth.Destroy
		var records []migrate.Listed
		records, faults, err = RotationRecords{r.Client, r.Note}.outside(ctx, r.tree(), listed)
		if err != nil {
			return err
		}
		r.numRotationRecords = len(records)
		listed = append(records, listed...)
	}
	for _, l := range listed {
		deletedAlready := l.Deleted && l.Expires.IsZero()
		if deletedAlready && !r.Purge {
			continue
		}
		r.Secrets = append(r.Secrets, l)
		if fault := requireVerbs(r.Rights, verb, l.Path); fault != nil {
			faults = append(faults, *fault)
		}
	}
	if len(faults) > 0 {
		return refusal(faults, "nothing was "+r.Outcome())
	}
	if len(r.Secrets) == 0 {
		return dsv.E(dsv.KindNotFound, dsv.CodeNotFound, fmt.Sprintf("no secret in or below %s is left to be %s", r.Namespace, r.Outcome()))
	}
	if !r.Purge {
		return nil
	}
	return locksOf(r.Client).requireUnlocked(ctx, lists.Map(r.Secrets, func(l migrate.Listed) dsv.Path { return l.Path }), "nothing was purged")
}

// Run removes what Plan has found. A secret that was written since then stays, and makes it fail.
func (r *Removal) Run(ctx context.Context) error {
	var done atomic.Int64
	faults, err := rotationRecordsFirst(ctx, r.Note, r.Outcome(), r.Secrets, r.numRotationRecords, func(ctx context.Context, l migrate.Listed) (*dsv.Fault, error) {
		switch written, err := r.remove(ctx, l); {
		case dsv.CodeOf(err) == dsv.CodeVersionMismatch:
			return faultOf(l.Path, dsv.CodeVersionMismatch, "has changed since it was listed, so it stays"), nil
		case err != nil && dsv.CodeOf(err) != dsv.CodeNotFound:
			return nil, err
		case err == nil && !r.Purge && !l.Deleted: // The interval of an expired secret has ended earlier.
			r.updateSince(written.PreviousValidTo)
		}
		done.Add(1)
		return nil, nil
	})
	if err == nil && len(faults) == 0 {
		faults, err = leftBehind(ctx, r.tree(), r.Purge)
	}
	if err != nil {
		r.Note("%d of %d were %s before this error. Run the same command again for the rest", done.Load(), len(r.Secrets), r.Outcome())
		return err
	}
	if len(faults) > 0 {
		return refusal(faults, fmt.Sprintf("%s %s, and left %d", r.Outcome(), output.Pluralize(int(done.Load()), "secret"), len(faults)))
	}
	return nil
}

func (r *Removal) remove(ctx context.Context, l migrate.Listed) (dsv.Written, error) {
	remove := r.Client.Delete
	if r.Purge {
		remove = r.Client.Purge
	}
	return remove(ctx, l.Path, &client.WriteOptions{IfUnchangedSince: &l.Position})
}

func (r *Removal) updateSince(at dsv.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Since.IsZero() || at.Before(r.Since.Time) {
		r.Since = at
	}
}
