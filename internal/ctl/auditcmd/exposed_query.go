package auditcmd

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
)

// findExposedAs is findExposed for the caller of a filter and its other spellings, which a provider may give one person.
func findExposedAs(ctx context.Context, a *cmdutil.App, c *client.Client, f dsv.AuditFilter, others []string) (dsv.AuditReads, error) {
	all, err := c.AuditReads(ctx, f, dsv.AuditByExposure)
	if err != nil {
		return all, err
	}
	for _, f.Caller = range others {
		found, err := c.AuditReads(ctx, f, dsv.AuditByExposure)
		if err != nil {
			return all, err
		}
		a.Note("this includes %q, whose name differs only in its capitals", f.Caller)
		all.Reads = append(all.Reads, found.Reads...)
		all.AuditCoverage = joinCoverage(all.AuditCoverage, found.AuditCoverage)
	}
	return all, nil
}
