// Package erase removes all that a namespace has: its secrets, its recorded layers and its limits. Gateways and
// end-to-end clients both run it, with the rights of their caller.
package erase

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

const (
	batchSize = 64 // secrets in one transaction
	maxPasses = 3  // Each further pass removes what was written during the one before.
)

// Cluster makes the requests of one caller.
type Cluster interface {
	// AllowTree refuses unless the caller has the verbs on all secrets in and below a namespace.
	AllowTree(ctx context.Context, ns dsv.Namespace, verbs ...string) error
	// CheckPurges returns the error with which Purge would refuse for the sake of a rotation record.
	CheckPurges(ctx context.Context, ns dsv.Namespace, purges []dsv.Op) error

	Namespaces(ctx context.Context, o dsv.ListOptions) (dsv.Namespaces, error)
	List(ctx context.Context, ns dsv.Namespace, o dsv.ListOptions) (dsv.Names, error)
	Environments(ctx context.Context, o dsv.EnvironmentsOptions) (dsv.Environments, error)
	// Limits is at least as fresh as the last call of Namespaces.
	Limits(ctx context.Context, ns dsv.Namespace) (dsv.NamespaceLimits, error)

	// Purge purges the rotation records before their secrets, so that a failure leaves no record that nothing leads to.
	Purge(ctx context.Context, ns dsv.Namespace, purges []dsv.Op) error
	RemoveLayers(ctx context.Context, ns dsv.Namespace) error
	SetLimits(ctx context.Context, ns dsv.Namespace, change dsv.LimitsChange) error
}

// Run erases a namespace. It makes all its checks before the first change, and succeeds only once it has seen that
// nothing is left. The changes are not atomic, so another Run continues after a failure.
func Run(ctx context.Context, c Cluster, ns dsv.Namespace, o dsv.EraseOptions) (dsv.Erased, error) {
	out := dsv.Erased{Namespace: ns}
	for pass := 0; ; pass++ {
		p, err := newPlan(ctx, c, ns, o)
		switch {
		case err != nil && pass == 0:
			return out, err
		case err != nil:
			return out, unfinished(err)
		case p.isEmpty():
			return out, nil
		case pass == maxPasses:
			detail := fmt.Sprintf("something keeps writing to %s, so stop that first", ns)
			return out, unfinished(dsv.E(dsv.KindConflict, dsv.CodeNotEmpty, detail))
		}
		purged, err := p.apply(ctx, c)
		out.Purged += purged
		if err != nil {
			return out, unfinished(err)
		}
	}
}

// unfinished says that an error came after the first change. An outage then does not mean that the call had no effect.
func unfinished(err error) error {
	e := *dsv.AsError(err)
	e.Detail += ". A part of the namespace may be erased already: erase it again"
	e.Index = 0
	if e.Kind == dsv.KindUnavailable || e.Kind == dsv.KindTooMany {
		e.Kind = dsv.KindUnknownOutcome
		e.Code = dsv.CodeOutcomeUnknown
		e.Phase = ""
	}
	return &e
}

// apply removes the layers first, so that no purge uncovers the value of a lower layer to a program.
func (p plan) apply(ctx context.Context, c Cluster) (purged int, _ error) {
	for _, ns := range p.environments {
		if err := c.RemoveLayers(ctx, ns); err != nil {
			return purged, err
		}
	}
	for _, ns := range p.withSecrets {
		err := EachBatch(ctx, c, ns, func(purges []dsv.Op) error {
			err := c.Purge(ctx, ns, purges)
			if err == nil {
				purged += len(purges)
			}
			return err
		})
		if err != nil {
			return purged, err
		}
	}
	for _, ns := range p.withLimits {
		if err := c.SetLimits(ctx, ns, NoLimits()); err != nil {
			return purged, err
		}
	}
	return purged, nil
}

// NoLimits returns the change that removes all limits but the lock.
func NoLimits() dsv.LimitsChange {
	return dsv.LimitsChange{MaxVersions: new(int64), TTLSeconds: new(int64), CASRequired: new(bool)}
}

// EachBatch calls do with the batches that purge the secrets of a namespace, also the deleted ones.
func EachBatch(ctx context.Context, c Cluster, ns dsv.Namespace, do func([]dsv.Op) error) error {
	for o := (dsv.ListOptions{Limit: batchSize, Deleted: true}); ; {
		page, err := c.List(ctx, ns, o)
		if err != nil || len(page.Names) == 0 {
			return err
		}
		purges := lists.Map(page.Names, func(name dsv.Name) dsv.Op {
			key, _ := dsv.ParseKey(name.Key) // It comes from the store.
			return dsv.Op{Kind: dsv.OpPurge, Key: key}
		})
		err = do(purges)
		if dsv.CodeOf(err) == dsv.CodeNotFound { // Somebody else has purged one of them.
			continue
		}
		if err != nil || page.Next == "" {
			return err
		}
		o.After = page.Next
	}
}
