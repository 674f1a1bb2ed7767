package transfer

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/fanout"
)

// locks finds the locked namespaces of a cluster, so that a command can refuse before its first write.
// The holders enforce the locks in any case. It is not safe for concurrent use.
type locks struct {
	client   *client.Client
	lockedBy map[dsv.Namespace]string
}

func locksOf(c *client.Client) locks { return locks{c, map[dsv.Namespace]string{}} }

// lockingNamespace returns the namespace whose lock covers ns, or "".
func (l locks) lockingNamespace(ctx context.Context, ns dsv.Namespace) (string, error) {
	err := l.load(ctx, []dsv.Namespace{ns})
	return l.lockedBy[ns], err
}

func (l locks) load(ctx context.Context, namespaces []dsv.Namespace) error {
	namespaces = slices.DeleteFunc(namespaces, func(ns dsv.Namespace) bool {
		_, known := l.lockedBy[ns]
		return known
	})
	found, err := fanout.Map(ctx, fanout.Requests, namespaces, func(ctx context.Context, ns dsv.Namespace) (string, error) {
		limits, err := l.client.Limits(ctx, ns, nil)
		if dsv.KindOf(err) == dsv.KindNotFound { // A node without that route has no locks.
			return "", nil
		}
		return limits.LockedBy, err
	})
	if err != nil {
		return err
	}
	for i, ns := range namespaces {
		l.lockedBy[ns] = found[i]
	}
	return nil
}

// namespacesOf returns the namespaces of secrets, each once.
func namespacesOf(secrets []dsv.Path) []dsv.Namespace {
	return slices.Collect(maps.Keys(lists.Set(lists.Map(secrets, func(p dsv.Path) dsv.Namespace { return p.NS }))))
}

// requireUnlocked returns an error that names each lock which covers one of the secrets.
// It is for secrets that are about to lose versions.
func (l locks) requireUnlocked(ctx context.Context, secrets []dsv.Path, outcome string) error {
	if err := l.load(ctx, namespacesOf(secrets)); err != nil {
		return err
	}
	var faults []dsv.Fault
	named := map[string]bool{"": true}
	for _, p := range secrets {
		if by := l.lockedBy[p.NS]; !named[by] {
			named[by] = true
			detail := fmt.Sprintf("is locked, so %s cannot be destroyed or purged: first run dsvctl ns limits %s --no-destroy=false", p, by)
			faults = append(faults, dsv.Fault{Name: by, Code: dsv.CodeLocked, Detail: detail})
		}
	}
	if len(faults) > 0 {
		return refusal(faults, outcome)
	}
	return nil
}
