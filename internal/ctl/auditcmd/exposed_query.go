package auditcmd

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/audit/written"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
)

// findExposedAs is findExposed for the caller of a filter and its other spellings, which a provider may give one person.
func findExposedAs(ctx context.Context, a *cmdutil.App, c *client.Client, f dsv.AuditFilter, others []string) (dsv.AuditReads, error) {
	all, err := findExposed(ctx, a, c, f)
	if err != nil {
		return all, err
	}
	for _, f.Caller = range others {
		found, err := findExposed(ctx, a, c, f)
		if err != nil {
			return all, err
		}
		a.Note("this includes %q, whose name differs only in its capitals", f.Caller)
		all.Reads = append(all.Reads, found.Reads...)
		all.AuditCoverage = joinCoverage(all.AuditCoverage, found.AuditCoverage)
	}
	return all, nil
}

// findExposed returns the versions that the caller of a filter has read or written.
func findExposed(ctx context.Context, a *cmdutil.App, c *client.Client, f dsv.AuditFilter) (dsv.AuditReads, error) {
	found, err := c.AuditReads(ctx, f, dsv.AuditByExposure)
	if dsv.KindOf(err) != dsv.KindInvalid {
		return found, err
	}
	// A node of release 0.5 or earlier refuses that grouping. Any other fault of the request comes up again here.
	if found, err = c.AuditReads(ctx, f, dsv.AuditByCaller); err != nil {
		return found, err
	}
	var writes []dsv.AuditUse
	for _, f.Operation = range written.Ops() {
		page := dsv.AuditEvents{}
		for first := true; first || page.Next != ""; first = false {
			if page, err = c.AuditEvents(ctx, f, page.Next, dsv.MaxList); err != nil {
				return found, err
			}
			writes = appendWrites(writes, page.Events)
			found.AuditCoverage = joinCoverage(found.AuditCoverage, page.AuditCoverage)
		}
	}
	if len(writes) > 0 {
		a.Note("WARNING: this node is too old to report whether the values that the caller wrote are still current: ask a node of release 0.6 or later")
	}
	found.Reads = written.Join(found.Reads, writes)
	return found, nil
}

// appendWrites appends a row of unknown state for each event that may have stored a value.
func appendWrites(writes []dsv.AuditUse, events []dsv.AuditEvent) []dsv.AuditUse {
	for _, e := range events {
		if written.MayHaveStored(e.AuditFacts) {
			writes = append(writes, dsv.AuditUse{
				Namespace: e.Namespace, Key: e.Key, Version: e.Version,
				Caller: e.Caller, CallerName: e.CallerName, Summed: e.Summed, Written: e.Last,
			})
		}
	}
	return writes
}
