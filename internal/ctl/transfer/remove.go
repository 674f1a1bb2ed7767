package transfer

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// removalsInBatch is small, since a node of release 0.6 takes quadratic time for the purges that it applies together.
const removalsInBatch = 64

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
	done               atomic.Int64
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
	faults, err := r.removeAll(ctx, r.Secrets[:r.numRotationRecords]) // A rotation record is found only through its secret.
	if err == nil && len(faults) == 0 {
		faults, err = r.removeAll(ctx, r.Secrets[r.numRotationRecords:])
	}
	if err == nil && len(faults) == 0 {
		faults, err = leftBehind(ctx, r.tree(), r.Purge)
	}
	if err != nil {
		r.Note("%d of %d were %s before this error. Run the same command again for the rest", r.done.Load(), len(r.Secrets), r.Outcome())
		return err
	}
	if len(faults) > 0 {
		return refusal(faults, fmt.Sprintf("%s %s, and left %d", r.Outcome(), output.Pluralize(int(r.done.Load()), "secret"), len(faults)))
	}
	return nil
}

func (r *Removal) removeAll(ctx context.Context, secrets []migrate.Listed) ([]dsv.Fault, error) {
	count := r.Note.Counter(r.Outcome(), len(secrets))
	var batches [][]migrate.Listed
	for _, batch := range inBatches(secrets, func(l migrate.Listed) (dsv.Namespace, int) { return l.Path.NS, 0 }) {
		batches = slices.AppendSeq(batches, slices.Chunk(batch, removalsInBatch))
	}
	faults := make([][]dsv.Fault, len(batches))
	size := func(i int) (ops, bytes int) { return len(batches[i]) * dsv.MaxBatchOps / removalsInBatch, 0 }
	err := fanout.Writes(ctx, len(batches), size, func(ctx context.Context, i int) (err error) {
		if faults[i], err = r.remove(ctx, batches[i]); err == nil {
			count(len(batches[i]))
		}
		return err
	})
	return slices.Concat(faults...), err
}

// remove removes secrets of one namespace. It halves a batch that one of them has failed, so that the others still go.
func (r *Removal) remove(ctx context.Context, batch []migrate.Listed) ([]dsv.Fault, error) {
	kind := dsv.OpDelete
	if r.Purge {
		kind = dsv.OpPurge
	}
	ops := lists.Map(batch, func(l migrate.Listed) dsv.Op {
		return dsv.Op{Kind: kind, Key: l.Path.Key, IfUnchangedSince: l.Position.String()}
	})
	result, err := r.Client.Batch(ctx, batch[0].Path.NS, ops, nil)
	hasChanged := dsv.CodeOf(err) == dsv.CodeVersionMismatch
	isGone := dsv.CodeOf(err) == dsv.CodeNotFound
	switch {
	case (hasChanged || isGone) && len(batch) > 1:
		first, err := r.remove(ctx, batch[:len(batch)/2])
		if err != nil {
			return nil, err
		}
		second, err := r.remove(ctx, batch[len(batch)/2:])
		return append(first, second...), err
	case hasChanged:
		return []dsv.Fault{*faultOf(batch[0].Path, dsv.CodeVersionMismatch, "has changed since it was listed, so it stays")}, nil
	case err != nil && !isGone:
		return nil, err
	}
	for i, written := range result.Written {
		if !r.Purge && !batch[i].Deleted { // The interval of an expired secret has ended earlier.
			r.updateSince(written.PreviousValidTo)
		}
	}
	r.done.Add(int64(len(batch)))
	return nil, nil
}

func (r *Removal) updateSince(at dsv.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Since.IsZero() || at.Before(r.Since.Time) {
		r.Since = at
	}
}
