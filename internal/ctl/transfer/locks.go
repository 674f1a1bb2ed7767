package transfer

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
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
