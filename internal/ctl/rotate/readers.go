package rotate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/audit/readers"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// These are the timeouts for a query of the audit log.
const (
	auditTimeout       = 2 * time.Minute
	forcedAuditTimeout = 6 * time.Second // The rotation is already done, and a user is waiting.
)

// versionRange is the versions of a secret from first to last. It is empty if first is 0.
type versionRange struct{ first, last uint64 }

// checkReaders adds to the result the callers whose last read was of a version in toRevoke. It fails if there
// may be others, with KindDenied if the job may not look for them.
func (j *job) checkReaders(ctx context.Context, toRevoke versionRange, timeout time.Duration) error {
	if toRevoke.first == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	const unknown = "cannot tell who still uses the previous password: "
	denial := func(advice string) error { return dsv.E(dsv.KindDenied, dsv.CodeDenied, unknown+advice) }
	switch err := j.findReaders(ctx, toRevoke); {
	case err == nil:
		return nil
	case dsv.CodeOf(err) == client.CodeNeedsGateway:
		return denial("in end-to-end mode that needs a second, ordinary token with the audit right, as in DSV_GATEWAY_TOKEN_FILE")
	case dsv.KindOf(err) == dsv.KindDenied && j.client.EndToEnd():
		return denial("the second token lacks the audit right")
	case dsv.KindOf(err) == dsv.KindDenied:
		return denial("this token lacks the audit right")
	default:
		return fmt.Errorf("%s%w", unknown, err)
	}
}

// reportReaders names those whom a forced rotation has cut off.
func (j *job) reportReaders(ctx context.Context, revoked versionRange) {
	if err := j.checkReaders(ctx, revoked, forcedAuditTimeout); err != nil {
		j.warn("%v", err)
	}
}

func (j *job) findReaders(ctx context.Context, toRevoke versionRange) error {
	since, err := j.writtenAt(ctx, toRevoke.first)
	if err != nil {
		return err
	}
	answer, err := cmp.Or(j.Audit, j.client).AuditReaders(ctx, filterFor(j.Secret, since))
	if err != nil {
		return err
	}

	isWorker := j.workersAmong(ctx, toRevoke, since)
	ofPrograms := func(list []dsv.AuditReader, selects func(dsv.AuditReader) bool) []dsv.AuditReader {
		return lists.FilterMap(list, func(r dsv.AuditReader) (dsv.AuditReader, bool) {
			return r, selects(r) && !j.Except.Matches(r) && !isWorker(r)
		})
	}
	// A caller with several programs looks like one that has restarted, so only its last read can hold a rotation back.
	silent := slices.DeleteFunc(slices.Clone(answer.Uncertain), func(r dsv.AuditReader) bool { return r.Shared })
	shared := ofPrograms(answer.Uncertain, func(r dsv.AuditReader) bool { return r.Shared && toRevoke.mayBeUsedBy(r) })
	behind := ofPrograms(slices.Concat(answer.Behind, answer.Current, silent), toRevoke.mayBeUsedBy)
	isReplaced := readers.Replaced(answer.Current)
	behind = append(behind, slices.DeleteFunc(ofPrograms(answer.Ended, toRevoke.mayBeUsedBy), isReplaced)...)
	j.result.Notes = lookup.ReaderDoubts(shared)
	if servers := ofPrograms(behind, toRevoke.acceptsBoth); j.Target == nil && len(servers) > 0 {
		j.result.Notes = append(j.result.Notes,
			lookup.ReaderNames(servers)+" read the previous value along with the current one, as servers do, so rotation does not wait for that")
		behind = slices.DeleteFunc(behind, toRevoke.acceptsBoth)
	}
	j.result.Readers = lists.Map(behind, func(r dsv.AuditReader) dsv.AuditUse { return r.AuditUse })

	if summed := ofPrograms(answer.Uncertain, func(r dsv.AuditReader) bool { return r.Summed }); len(summed) > 0 {
		return fmt.Errorf("%s. If they do not use it, add them to except in the file", lookup.ReaderDoubts(summed)[0])
	}
	switch coverage := answer.AuditCoverage; {
	case coverage.ReadsComplete:
	case lacksOnlyExpired(coverage):
		j.result.Notes = append(j.result.Notes, "the audit log keeps only the reads since "+output.FormatTime(coverage.ReadsCompleteSince))
	default:
		return fmt.Errorf("the audit log is incomplete. See dsvctl audit readers %s, and if those records are lost, rotate once with --now", j.Secret)
	}
	return nil
}

// lacksOnlyExpired reports whether the audit log has all reads that it is meant to keep. Two long periods reach back
// further than that, so waiting would never help.
func lacksOnlyExpired(c dsv.AuditCoverage) bool {
	explains := func(g dsv.AuditGap) bool {
		return g.Kind == dsv.AuditExpired && !g.Until.Before(c.ReadsCompleteSince.Time)
	}
	return !c.ReadsCompleteSince.IsZero() && slices.ContainsFunc(c.Gaps, explains)
}

// mayBeUsedBy reports whether a reader has read one of the versions or a later one, and last read no later one.
func (v versionRange) mayBeUsedBy(r dsv.AuditReader) bool {
	return r.Version != 0 && r.Version <= v.last && r.Newest >= v.first
}

// acceptsBoth reports whether a reader has fetched a later version along with the last of these, as a server does that
// accepts the current value and the one before.
func (v versionRange) acceptsBoth(r dsv.AuditReader) bool {
	return r.Version == v.last && r.Newest > v.last && r.Last.Sub(r.NewestRead.Time) < time.Second
}

// workersAmong returns a function that reports whether a reader is a worker, which keeps no password. That function
// queries the cluster at its first call. If this fails, workers count as readers too.
func (j *job) workersAmong(ctx context.Context, toRevoke versionRange, since time.Time) func(dsv.AuditReader) bool {
	find := sync.OnceValue(func() func(dsv.AuditReader) bool {
		if j.Target == nil {
			return j.inspectorsOf(ctx, toRevoke.last)
		}
		ofRecord, _ := cmp.Or(j.Audit, j.client).AuditReads(ctx, filterFor(j.Record, since), dsv.AuditByCaller)
		return func(r dsv.AuditReader) bool {
			return slices.ContainsFunc(ofRecord.Reads, func(use dsv.AuditUse) bool { return use.Count > 0 && !use.Summed && use.Caller == r.Caller })
		}
	})
	return func(r dsv.AuditReader) bool { return find()(r) }
}

func filterFor(p dsv.Path, since time.Time) dsv.AuditFilter {
	return dsv.AuditFilter{Namespace: p.NS.String(), Key: p.Key.String(), Since: since}
}
