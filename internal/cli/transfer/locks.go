package transfer

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/cli/migrate"
	"github.com/dsvault/dsv/internal/cli/output"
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
	if by, known := l.lockedBy[ns]; known {
		return by, nil
	}
	limits, err := l.client.Limits(ctx, ns, nil)
	if err != nil && dsv.KindOf(err) != dsv.KindNotFound { // A node without that route has no locks.
		return "", err
	}
	l.lockedBy[ns] = limits.LockedBy
	return limits.LockedBy, nil
}

// requireUnlocked returns an error that names each lock which covers one of the secrets.
// It is for secrets that are about to lose versions.
func (l locks) requireUnlocked(ctx context.Context, secrets []dsv.Path, outcome string) error {
	var faults []dsv.Fault
	named := map[string]bool{"": true}
	for _, p := range secrets {
		by, err := l.lockingNamespace(ctx, p.NS)
		if err != nil {
			return err
		}
		if !named[by] {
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

// CountDueForTrimming counts the versions in and below a namespace that the next write of each secret will destroy.
func CountDueForTrimming(ctx context.Context, c *client.Client, me *auth.Caller, ns dsv.Namespace, note output.NoteFunc) (int, error) {
	if err := me.AllowTree(auth.List|auth.History, auth.PrefixOf(ns)); err != nil {
		return 0, dsv.E(dsv.KindDenied, dsv.CodeDenied, "counting them needs the list and history rights on all of "+ns.String())
	}
	listed, err := migrate.Cluster{Client: c, Namespace: ns.String(), Below: true}.List(ctx, dsv.ListOptions{Deleted: true})
	if err != nil {
		return 0, err
	}
	var total atomic.Int64
	err = forEach(ctx, note, "counted", len(listed), func(ctx context.Context, i int) error {
		n, err := trimmedByNextWrite(ctx, c, listed[i].Path)
		total.Add(int64(n))
		if dsv.CodeOf(err) == dsv.CodeNotFound { // It was purged meanwhile.
			return nil
		}
		return err
	})
	return int(total.Load()), err
}

func trimmedByNextWrite(ctx context.Context, c *client.Client, p dsv.Path) (int, error) {
	metadata, err := c.Metadata(ctx, p, nil)
	keeps := uint64(metadata.Effective.MaxVersions)
	if err != nil || keeps == 0 || metadata.Effective.NoDestroy || metadata.LastVersion < keeps {
		return 0, err
	}
	history, err := c.History(ctx, p, nil)
	return lists.Count(history.Versions, func(v dsv.Version) bool {
		return v.State != dsv.VersionDestroyed && v.Version+keeps <= metadata.LastVersion+1
	}), err
}
