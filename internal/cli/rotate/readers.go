package rotate

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// These are the timeouts for a query of the audit log.
const (
	auditTimeout       = 2 * time.Minute
	forcedAuditTimeout = 6 * time.Second // The rotation is already done, and a user is waiting.
)

// versionRange is the versions of a secret from first to last. It is empty if first is 0.
type versionRange struct{ first, last uint64 }

// mayBreakReaders adds to the result the callers whose newest read is of a version in toRevoke.
// It reports whether the rotation should wait, either for those callers or for an audit log that does not answer.
// A problem that waiting cannot solve is only a warning.
func (j *job) mayBreakReaders(ctx context.Context, toRevoke versionRange, timeout time.Duration) bool {
	if toRevoke.first == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	const unknown = "nobody can tell who still uses the password before the current one"
	switch err := j.findReaders(ctx, toRevoke); {
	case err == nil:
		return len(j.result.Readers) > 0
	case dsv.CodeOf(err) == client.CodeNeedsGateway:
		j.warn("%s: in end-to-end mode that takes a second, ordinary token with the audit right, as in DSV_GATEWAY_TOKEN_FILE", unknown)
		return false
	case dsv.KindOf(err) == dsv.KindDenied && j.client.EndToEnd():
		j.warn("%s: the second token lacks the audit right", unknown)
		return false
	case dsv.KindOf(err) == dsv.KindDenied:
		j.warn("%s: this token lacks the audit right", unknown)
		return false
	default:
		j.warn("%s: %v", unknown, err)
		return !isAbsent(err) // A node of an early release has no such route.
	}
}

func (j *job) findReaders(ctx context.Context, toRevoke versionRange) error {
	since, err := j.writtenAt(ctx, toRevoke.first)
	if err != nil {
		return err
	}
	found, err := j.readsOf(ctx, j.Secret, since)
	if err != nil {
		return err
	}
	newest := map[string]dsv.AuditUse{}
	for _, use := range found.Reads {
		movedAway := use.MovedTo != "" && use.MovedTo != j.Secret.String()
		if use.Count > 0 && !use.Summed && !movedAway && use.Version > newest[use.Caller].Version {
			newest[use.Caller] = use
		}
	}
	maps.DeleteFunc(newest, func(_ string, use dsv.AuditUse) bool {
		return use.Version < toRevoke.first || use.Version > toRevoke.last
	})
	if len(newest) > 0 && j.Target == nil {
		delete(newest, j.inspectorOf(ctx, toRevoke.last))
	}
	if len(newest) > 0 && j.Target != nil {
		// A caller that reads the rotation record is a worker, and keeps no password.
		// If this query fails, workers are reported as readers too.
		workers, _ := j.readsOf(ctx, j.Record, since)
		for _, use := range workers.Reads {
			if use.Count > 0 && !use.Summed {
				delete(newest, use.Caller)
			}
		}
	}
	j.result.Readers = slices.SortedFunc(maps.Values(newest), func(a, b dsv.AuditUse) int { return cmp.Compare(a.Caller, b.Caller) })

	someAreSummed := slices.ContainsFunc(found.Reads, func(use dsv.AuditUse) bool { return use.Summed })
	olderNodeHasAll := found.Gaps == nil && !found.ReadsCompleteSince.IsZero() // It does not set ReadsComplete.
	if someAreSummed || !found.ReadsComplete && !olderNodeHasAll {
		j.warn("the audit log is incomplete, so unknown callers may use the password before the current one: see dsvctl audit readers %s", j.Secret)
	}
	return nil
}

func (j *job) readsOf(ctx context.Context, p dsv.Path, since time.Time) (dsv.AuditReads, error) {
	return cmp.Or(j.Audit, j.client).AuditReads(ctx, dsv.AuditFilter{Namespace: p.NS.String(), Key: p.Key.String(), Since: since}, dsv.AuditByCaller)
}
