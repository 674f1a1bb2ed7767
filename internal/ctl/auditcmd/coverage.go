package auditcmd

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/output"
)

const auditExitCodes = "The exit code is 6 if the audit log has a gap in the time that the answer covers."

// coverageSince narrows the coverage of a query over all time to the time from since on.
func coverageSince(c dsv.AuditCoverage, since time.Time) dsv.AuditCoverage {
	if c.Gaps == nil {
		return c
	}
	c.Gaps = slices.DeleteFunc(c.Gaps, func(g dsv.AuditGap) bool { return !g.Until.IsZero() && !g.Until.After(since) })
	c.Complete = len(c.Gaps) == 0
	c.ReadsComplete = c.ReadsComplete || !c.ReadsCompleteSince.IsZero() && !c.ReadsCompleteSince.After(since)
	return c
}

// joinCoverage combines the coverage of two pages.
func joinCoverage(a, b dsv.AuditCoverage) dsv.AuditCoverage {
	later := func(x, y dsv.Time) dsv.Time {
		if y.IsZero() || !x.IsZero() && y.After(x.Time) {
			return y
		}
		return x
	}
	a.Complete = a.Complete && b.Complete
	a.ReadsComplete = a.ReadsComplete && b.ReadsComplete
	a.CompleteSince = later(a.CompleteSince, b.CompleteSince)
	a.ReadsCompleteSince = later(a.ReadsCompleteSince, b.ReadsCompleteSince)
	a.Gaps = union(a.Gaps, b.Gaps)
	a.Silent = union(a.Silent, b.Silent)
	a.Damaged = union(a.Damaged, b.Damaged)
	return a
}

func union[T comparable](a, b []T) []T {
	for _, x := range b {
		if !slices.Contains(a, x) {
			a = append(a, x)
		}
	}
	return a
}

// reportCoverage warns of the audit records that are missing from since on. If there are any, it returns the exit code.
func reportCoverage(a *cmdutil.App, c dsv.AuditCoverage, since time.Time) error {
	if c.Complete {
		if c.CompleteSince.After(since) {
			a.Note("no records are missing; the audit log goes back to %s without a gap", output.FormatTime(c.CompleteSince))
		}
		return nil
	}
	if len(c.Silent) > 0 {
		a.Note("WARNING: no answer from %s", nodesText(c.Silent))
	}
	if len(c.Damaged) > 0 {
		a.Note("WARNING: some records of %s cannot be read: run dsvctl audit verify", nodesText(c.Damaged))
	}
	warnOfGaps(a, c.Gaps)
	switch {
	case c.ReadsComplete:
		a.Note("every read of a value still shows; other events may be missing")
	case c.ReadsCompleteSince.IsZero():
		a.Note("WARNING: the records of too many nodes are missing, so reads may be missing too")
	default:
		a.Note("WARNING: reads are known only since %s: look for earlier ones in your export", output.FormatTime(c.ReadsCompleteSince))
	}
	if !c.CompleteSince.IsZero() {
		a.Note("nothing is missing with --since %s", c.CompleteSince.Add(time.Second).UTC().Format(time.RFC3339))
	}
	return exit.Error(exit.Degraded)
}

// reportPartialRights warns if a caller's rights cover only a part of what a filter selects, and then returns the exit code.
func reportPartialRights(a *cmdutil.App, me *auth.Caller, f dsv.AuditFilter) error {
	if !hasPartialRights(me, f) {
		return nil
	}
	warnOfPartialAnswer(a, f)
	return exit.Error(exit.Degraded)
}

// checkHasSecrets fails if a filter names a secret or a namespace that has never existed, and so explains an empty answer.
func checkHasSecrets(ctx context.Context, c *client.Client, f dsv.AuditFilter) error {
	if f.Namespace == "" {
		return nil
	}
	answer, err := c.AuditReaders(ctx, dsv.AuditFilter{Namespace: f.Namespace, Key: f.Key, Since: time.Now()})
	if answer.NoSecret {
		return noSecretError(f)
	}
	return err
}

// warnOfGaps prints a warning for each gap. The expired audit records of all nodes share one line.
func warnOfGaps(a *cmdutil.App, gaps []dsv.AuditGap) {
	expired := lists.FilterMap(gaps, func(g dsv.AuditGap) (time.Time, bool) { return g.Until.Time, g.Kind == dsv.AuditExpired })
	if len(expired) > 0 {
		until := dsv.Time{Time: slices.MaxFunc(expired, time.Time.Compare)}
		a.Note("WARNING: records before %s have expired (audit.keep)", output.FormatTime(until))
	}
	for _, g := range gaps {
		if g.Kind == dsv.AuditMoved {
			a.Note("WARNING: records are missing%s: a secret was moved from a name that this token may not audit", periodText(g))
		} else if g.Kind != dsv.AuditExpired {
			a.Note("WARNING: records of %s are missing%s: %s", g.Node, periodText(g), g.Cause())
		}
	}
}

func periodText(g dsv.AuditGap) (text string) {
	if !g.From.IsZero() {
		text = " from " + output.FormatTime(g.From)
	}
	if !g.Until.IsZero() {
		text += " until " + output.FormatTime(g.Until)
	}
	return text
}
