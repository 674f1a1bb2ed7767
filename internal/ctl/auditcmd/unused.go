package auditcmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// unusedSecret is a row of dsvctl audit unused.
type unusedSecret struct {
	Namespace string   `json:"namespace"`
	Key       string   `json:"key"`
	Version   uint64   `json:"version"`
	LastRead  dsv.Time `json:"last_read"`
}

func auditUnused(a *cmdutil.App) *cobra.Command {
	var span time.Duration
	var tokens bool
	cmd := a.Remote(&cobra.Command{
		Use: "unused", Short: "List the secrets or tokens that nobody has used for 90 days", Args: cmdutil.Args(0, 0),
		Long: `List the existing secrets that nobody has read in any version, in the namespace
-n and below it, or everywhere. The token needs the audit, list and history
rights. What was created or imported within that time is left out.

A program that has run for longer may still use a value that it read at its
start.

--tokens lists the tokens that have made no request, not even a refused one or
through a child token. It needs the observe right, and audit on all namespaces.
Requests for the status, the metrics and a token's own details are not recorded,
so tokens with the observe right are listed separately, and never as unused.

` + auditExitCodes,
		Example: "  dsvctl audit unused\n  dsvctl audit unused -n team-a --for 30d\n  dsvctl audit unused --tokens",
	}, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		if span <= 0 {
			return cmdutil.Usage("--for must be a positive time, like 90d")
		}
		since := time.Now().Add(-span)
		if tokens {
			return showUnusedTokens(cmd.Context(), a, c, since)
		}
		return showUnusedSecrets(cmd.Context(), a, c, since)
	})
	cmd.Flags().DurationVar(&span, "for", 90*24*time.Hour, "how long nobody has used them")
	cmd.Flags().BoolVar(&tokens, "tokens", false, "list tokens in place of secrets")
	return cmd
}

// reportUnusedCoverage is reportCoverage for an answer that rests on the absence of records. A log that began after
// since covers only an empty answer.
func reportUnusedCoverage(a *cmdutil.App, coverage dsv.AuditCoverage, since time.Time, listed int) error {
	if !coverage.Complete {
		return reportCoverage(a, coverage, since)
	}
	if listed > 0 && coverage.ReadsCompleteSince.After(since) {
		a.Note("WARNING: the records begin at %s, so these may have been used before", output.FormatTime(coverage.ReadsCompleteSince))
		return exit.Error(exit.Degraded)
	}
	return nil
}

// checkKnowsReads refuses to go on if even the latest reads may be missing, since the answer leads to deletions.
func checkKnowsReads(c dsv.AuditCoverage) error {
	if !c.ReadsCompleteSince.IsZero() {
		return nil
	}
	missing := nodesText(slices.Concat(c.Silent, c.Damaged))
	return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady,
		"without all records of "+missing+", nobody can tell what is unused: see dsvctl audit verify")
}

func showUnusedSecrets(ctx context.Context, a *cmdutil.App, c *client.Client, since time.Time) error {
	f, err := auditFilter(a, auditFlags{}, "")
	if err != nil {
		return err
	}
	found, err := c.AuditReads(ctx, f, dsv.AuditBySecret)
	if err != nil {
		return err
	}
	if err := checkKnowsReads(found.AuditCoverage); err != nil {
		return err
	}
	me, err := lookup.Rights(ctx, c)
	if err != nil {
		return err
	}
	unused, err := findUnused(ctx, a, c, me, f.Namespace, found.Reads, since)
	if err != nil {
		return err
	}
	answer := struct {
		Secrets []unusedSecret `json:"secrets"`
		dsv.AuditCoverage
	}{unused, coverageSince(found.AuditCoverage, since)}
	err = a.Print(answer, func(w io.Writer) {
		output.Row(w, "SECRET", "VERSION", "LAST READ")
		for _, s := range unused {
			output.Row(w, s.Namespace+":"+s.Key, lookup.FormatVersion(s.Version), output.FormatTime(s.LastRead))
		}
	})
	if len(unused) > 0 {
		a.Note("before you delete one: a program may have read it once and still run")
	}
	incomplete := reportUnusedCoverage(a, answer.AuditCoverage, since, len(unused))
	for _, r := range found.Reads {
		if r.Summed && !r.Last.Before(since) {
			a.Note("WARNING: a caller made too many requests to be logged in full, so all of %s counts as read", secretText(r.Namespace, "", true))
			incomplete = exit.Error(exit.Degraded)
		}
	}
	partial := reportPartialRights(a, me, f)
	return cmp.Or(err, incomplete, partial)
}

// findUnused returns the secrets of a namespace tree that the caller may audit, that existed at since, and that nobody
// has read since then.
func findUnused(
	ctx context.Context, a *cmdutil.App, c *client.Client, me *auth.Caller, tree string, reads []dsv.AuditUse, since time.Time,
) (_ []unusedSecret, err error) {
	if a.Settings.BeforeGateway != nil { // Only the end-to-end token lists protected secrets.
		if c, err = a.WithEndToEndToken().Client(); err != nil {
			return nil, err
		}
	}
	names, err := lookup.Names(ctx, a, c, tree, true, dsv.ListOptions{})
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(n dsv.Name) bool {
		path, _ := dsv.ParsePath(n.Namespace, n.Key)
		return !me.VerbsOn(path).Has(auth.Audit)
	})
	if len(names) == 0 {
		a.Note("no live secret was found in %s", cmp.Or(tree, "/"))
	}
	unread := unreadSince(since, names, reads)
	count := output.NoteFunc(a.Note).Counter("checked", len(unread))
	unused := []unusedSecret{}
	for _, s := range unread {
		isOld, err := existedAt(ctx, c, s, since)
		if err != nil {
			return nil, err
		}
		count(1)
		if isOld {
			unused = append(unused, s)
		}
	}
	return unused, nil
}

// existedAt reports whether a secret was in this cluster at a time. An import brings the times of its source along.
func existedAt(ctx context.Context, c *client.Client, s unusedSecret, at time.Time) (bool, error) {
	path, _ := dsv.ParsePath(s.Namespace, s.Key) // The list has checked its names.
	history, err := c.History(ctx, path, nil)
	if dsv.KindOf(err) == dsv.KindNotFound { // It was purged meanwhile.
		return false, nil
	}
	isOld := func(v dsv.Version) bool {
		return len(v.Intervals) > 0 && v.Intervals[0].From.Before(at) && v.ImportedAt.Before(at)
	}
	return slices.ContainsFunc(history.Versions, isOld), err
}

// unreadSince returns the secrets that nobody has read since a time. A summed event for a namespace counts as a read of
// all its secrets, and one without a namespace as a read of every secret.
func unreadSince(since time.Time, names []dsv.Name, reads []dsv.AuditUse) []unusedSecret {
	last := map[string]time.Time{}
	for _, r := range reads {
		last[r.Namespace+":"+r.Key] = r.Last.Time
	}
	unused := []unusedSecret{}
	for _, n := range names {
		times := []time.Time{last[n.Namespace+":"+n.Key], last[n.Namespace+":"], last[":"]}
		if newest := slices.MaxFunc(times, time.Time.Compare); newest.Before(since) {
			unused = append(unused, unusedSecret{n.Namespace, n.Key, n.Version, dsv.Time{Time: newest}})
		}
	}
	return unused
}
