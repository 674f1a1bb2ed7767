package auditcmd

import (
	"context"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/audit/inquiry"
	"github.com/dsvault/dsv/internal/base/lists"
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

// noteCallers says if several tokens have the name that was asked for, and what a token has made.
func noteCallers(ctx context.Context, a *cmdutil.App, c *client.Client, name string, uses []dsv.AuditUse) {
	callers, _ := inquiry.Identify(ctx, c, name, uses) // The answer is right without these notes.
	tokens := lists.FilterMap(callers, func(c inquiry.Caller) (string, bool) {
		return c.ID + " (" + string(c.Access) + ")", strings.HasPrefix(c.ID, "token:")
	})
	if len(tokens) > 1 {
		a.Note("%d tokens have had this name: %s. Give an id to see one of them", len(tokens), strings.Join(tokens, ", "))
	}
	for _, caller := range callers {
		made := lists.Map(caller.Made, func(m inquiry.Made) string { return m.Kind + " " + m.Name })
		if len(made) > 0 {
			a.Note("%s has made or last changed these, and they outlast its revocation: %s", caller.ID, strings.Join(made, ", "))
		}
	}
}
