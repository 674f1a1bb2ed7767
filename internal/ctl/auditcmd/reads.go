package auditcmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

func auditReaders(a *cmdutil.App) *cobra.Command {
	var flags auditFlags
	var behind behindOptions
	var name string
	cmd := a.Remote(&cobra.Command{
		Use: "readers ([NS:]KEY | NS:)", Short: "Show who has read a secret, or who still uses an old version",
		Args: func(cmd *cobra.Command, list []string) error {
			list = behind.takeTime(list)
			name = cmp.Or(list...)
			return cmdutil.Args(1, 1)(cmd, list)
		},
		Long: `Show each caller who has read a version of a secret, also under its earlier
names. NS: stands for all secrets in and below a namespace. An environment
includes the layers that its values come from.

Before you revoke an old key, --behind lists the callers and replicas whose last
read was of a version that is no longer current. The exit code is then 0 if
there is none, 5 if there is one, and 6 if DSV cannot know, as when several
programs may share a token that has read an old version.

Without --behind, it is 6 if the audit log has a gap in the time of the answer,
or the token may audit only a part of the namespace.`,
		Example: `  dsvctl audit readers team-a/app:DB_PASSWORD --since 30d
  dsvctl audit readers team-a/app: --behind --except alice --wait=10m`,
		ValidArgsFunction: lookup.CompleteKeys(a),
	}, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		if name == "" {
			return cmdutil.Usage("the name is empty: give NS:KEY, or NS: for a namespace")
		}
		if err := behind.check(cmd); err != nil {
			return err
		}
		f, err := auditFilter(a, flags, name)
		if err != nil {
			return err
		}
		if behind.enabled {
			return behind.run(cmd, a, c, f)
		}
		return listReads(cmd.Context(), a, c, f)
	})
	flags.registerTimes(cmd)
	behind.register(cmd)
	return cmd
}

func listReads(ctx context.Context, a *cmdutil.App, c *client.Client, f dsv.AuditFilter) error {
	q, err := newLayeredQuery(ctx, a, c, f)
	if err != nil {
		return err
	}
	found, err := q.reads(ctx)
	if err == nil && len(found.Reads) == 0 && len(q.filters) == 1 {
		err = checkHasSecrets(ctx, c, f)
	}
	if err != nil {
		return err
	}
	me, err := lookup.Rights(ctx, c)
	if err != nil {
		return err
	}
	err = a.Print(found, func(w io.Writer) { readersTable(w, found.Reads, f.Key == "" || len(q.filters) > 1) })
	if len(found.Reads) == 0 && found.ReadsComplete {
		a.Note("no read of %s is recorded", f.Namespace+":"+f.Key)
	}
	incomplete := reportCoverage(a, found.AuditCoverage, f.Since)
	partial := reportPartialRights(a, me, f)
	return cmp.Or(err, incomplete, partial, q.reportDenied())
}

func readersTable(w io.Writer, reads []dsv.AuditUse, ofNamespace bool) {
	slices.SortStableFunc(reads, func(x, y dsv.AuditUse) int { return y.Last.Compare(x.Last.Time) })
	row := func(secret string, cells ...string) {
		if ofNamespace {
			cells = slices.Insert(cells, 0, secret)
		}
		output.Row(w, cells...)
	}
	row("SECRET", "READ BY", "VERSION", "READS", "FIRST", "LAST", "NOTE")
	for _, r := range reads {
		note := useNote(r)
		if r.MovedTo != "" && !ofNamespace {
			note = "read as " + r.Namespace + ":" + r.Key + ", " + note
		}
		row(secretText(r.Namespace, r.Key, r.Summed), lookup.FormatCaller(r.Caller, r.CallerName), lookup.FormatVersion(r.Version),
			strconv.FormatUint(r.Count, 10), output.FormatTime(r.First), output.FormatTime(r.Last), note)
	}
}

func onlyFetched(r dsv.AuditUse) bool { return r.Count == 0 }

func useNote(r dsv.AuditUse) string {
	note := markText(r.Mark, r.Summed)
	if onlyFetched(r) {
		note = "fetched for a comparison or a read that failed, says the node that was asked"
	}
	switch {
	case r.MovedTo == "":
		return note
	case note == "":
		return "moved to " + r.MovedTo
	}
	return "moved to " + r.MovedTo + "; " + note
}

// readersTimeout is how long dsvctl secret history waits for the list of readers. It is enough even if a member hangs.
const readersTimeout = 6 * time.Second

// auditorOf returns the client with which to ask for the readers of a secret. It returns nil without the verb audit,
// since the refusal would be an event itself.
func auditorOf(ctx context.Context, a *cmdutil.App, c *client.Client, p dsv.Path) *client.Client {
	c, err := a.AuditClient(c)
	if err != nil {
		a.Note("readers are missing: %v", err)
	}
	if c == nil {
		return nil
	}
	if me, err := lookup.Rights(ctx, c); err != nil || !me.VerbsOn(p).Has(auth.Audit) {
		return nil
	}
	return c
}

// ReadersFor returns the reads that the history of a secret shows, if the caller may see them.
func ReadersFor(ctx context.Context, a *cmdutil.App, c *client.Client, p dsv.Path) []dsv.AuditUse {
	ctx, cancel := context.WithTimeout(ctx, readersTimeout)
	defer cancel()
	if c = auditorOf(ctx, a, c, p); c == nil {
		return nil
	}
	found, err := c.AuditReads(ctx, dsv.AuditFilter{Namespace: p.NS.String(), Key: p.Key.String()}, dsv.AuditByCaller)
	if err != nil || !found.ReadsComplete {
		a.Note("readers may be missing: dsvctl audit readers %s says why", p)
	}
	return slices.DeleteFunc(found.Reads, onlyFetched)
}

// NoteReaders puts the readers below a table, but on standard error: scripts read the last line of a history.
func NoteReaders(a *cmdutil.App, reads []dsv.AuditUse) {
	if len(reads) == 0 || a.Settings.Output != "table" {
		return
	}
	beside := *a
	beside.Stdout = a.Stderr
	_ = beside.Print(nil, func(w io.Writer) {
		output.Row(w)
		readersTable(w, reads, false)
	})
}

func warnOfPartialAnswer(a *cmdutil.App, f dsv.AuditFilter) {
	a.Note("WARNING: this token may audit only a part of %s, and the rest is left out", cmp.Or(f.Namespace, "/"))
}

// hasPartialRights reports whether a caller's rights may hide audit records that a filter selects.
func hasPartialRights(me *auth.Caller, f dsv.AuditFilter) bool {
	tree, _ := auth.ParsePrefix(f.Namespace)
	isOneSecret := f.Key != ""
	return !isOneSecret && me.AllowTree(auth.Audit, tree) != nil
}
