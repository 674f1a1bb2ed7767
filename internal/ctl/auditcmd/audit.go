// Package auditcmd implements dsvctl audit. It also supplies the readers that dsvctl secret history shows.
package auditcmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit/inquiry"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// New returns the command dsvctl audit.
func New(a *cmdutil.App) *cobra.Command {
	return cmdutil.Group("audit", "Find out who has read or changed what",
		auditList(a), auditReaders(a), auditExposed(a), auditUnused(a), auditExport(a), auditVerify(a))
}

// auditFlags select events.
type auditFlags struct {
	caller, operation, outcome string
	since, until               cmdutil.TimeBound
}

func (f *auditFlags) registerTimes(cmd *cobra.Command) {
	cmd.Flags().Var(&f.since, "since", "only from this time on: "+cmdutil.InstantForms)
	cmd.Flags().Var(&f.until, "until", "only before this time")
}

func (f *auditFlags) register(cmd *cobra.Command) {
	operations := lists.Map(dsv.AuditOps(), func(op dsv.AuditOp) string { return string(op) })
	f.registerTimes(cmd)
	cmd.Flags().StringVar(&f.caller, "caller", "", "only this token or login, by its id or name")
	cmd.Flags().StringVar(&f.operation, "operation", "", "only one of "+strings.Join(operations, ", "))
	cmd.Flags().StringVar(&f.outcome, "outcome", "", "only ok, failed, or an error code such as denied")
	lookup.CompleteWords(cmd, "operation", operations...)
	lookup.CompleteWords(cmd, "outcome", inquiry.Outcomes()...)
}

// auditFilter returns the filter for the flags, and for a secret if one is named. Only -n narrows it to a namespace:
// a default namespace must not hide a part of the answer unnoticed.
func auditFilter(a *cmdutil.App, flags auditFlags, secret string) (dsv.AuditFilter, error) {
	if err := a.RefuseEnvironmentAsNamespace(secret); err != nil {
		return dsv.AuditFilter{}, err
	}
	caller, err := auditCaller(flags.caller)
	if err != nil {
		return dsv.AuditFilter{}, err
	}
	if known := inquiry.Outcomes(); flags.outcome != "" && !slices.Contains(known, flags.outcome) {
		return dsv.AuditFilter{}, dsv.Invalid("outcome", "must be one of "+strings.Join(known, ", "))
	}
	f := dsv.AuditFilter{
		Namespace: strings.Trim(a.Flags.Namespace, "/"),
		Caller:    caller,
		Operation: dsv.AuditOp(flags.operation),
		Outcome:   flags.outcome,
		Since:     flags.since.Time,
		Until:     flags.until.Time,
	}
	if ns := cmdutil.BareNamespace(secret); ns != secret {
		f.Namespace = strings.Trim(ns, "/")
	} else if secret != "" {
		p, err := a.Path(secret)
		if err != nil {
			return f, err
		}
		f.Namespace, f.Key = p.NS.String(), p.Key.String()
	}
	return f, f.Check()
}

// auditCaller also accepts the bare id of a token, and the text of one that has leaked. That text is never sent.
func auditCaller(given string) (string, error) {
	if auth.IsID(given) {
		return "token:" + given, nil
	}
	rest, isToken := strings.CutPrefix(strings.TrimPrefix(strings.TrimSpace(given), dsv.AdminPrefix), "dsv.")
	id, _, _ := strings.Cut(rest, ".")
	switch {
	case isToken && auth.IsID(id):
		return "token:" + id, nil
	case isToken && id == "p":
		return "", cmdutil.Usage("this is a child token or a login token: give the caller's id or name, which dsvctl whoami shows")
	case output.HasToken(given):
		return "", cmdutil.Usage("this holds a JWT or a token: give the caller's id or name, which dsvctl audit list shows")
	}
	return given, nil
}

// checkCaller returns the exit code for an incomplete answer if a caller is given and not known. An empty answer would
// clear a mistyped name. The name is not repeated, since it may be a leaked value.
func checkCaller(ctx context.Context, a *cmdutil.App, c *client.Client, caller string) error {
	if caller == "" {
		return nil
	}
	if isKnown, err := inquiry.IsCaller(ctx, c, caller); isKnown || err != nil {
		return err
	}
	a.Note("dsvctl: the audit log knows no such caller, as far as it goes back and this token may see it: %s",
		cmp.Or(lookup.Suggest(caller, inquiry.CallerNames(ctx, c)), "dsvctl audit list shows the names. For a leaked value, use dsvctl scan"))
	return exit.Error(exit.Degraded)
}

func auditList(a *cmdutil.App) *cobra.Command {
	var flags auditFlags
	var after string
	var limit int
	cmd := a.Remote(&cobra.Command{
		Use: "list [[NS:]KEY | NS:]", Short: "List events, the newest first", Args: cmdutil.Args(0, 1),
		Long: `List the events of one secret, of the namespace -n and those below it, or all
that the token may see. Repetitions within a minute are one event with a count.
For a busy caller, such an event has the reads of a day or a week.
An environment includes the layers that its values come from. The token needs
the audit right.

` + auditExitCodes + "\nIt is also 6 if --caller is not known.",
		Example: `  dsvctl audit list team-a/app:DB_PASSWORD
  dsvctl audit list --outcome denied --since 24h
  dsvctl audit list -n team-a --caller ci -o json`,
		ValidArgsFunction: lookup.CompleteKeys(a),
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		f, err := auditFilter(a, flags, cmp.Or(list...))
		if err != nil {
			return err
		}
		if limit < 1 {
			return cmdutil.Usage("--limit must be a whole number of 1 or more")
		}
		if err := checkCaller(cmd.Context(), a, c, f.Caller); err != nil {
			return err
		}
		q, err := newLayeredQuery(cmd.Context(), a, c, f)
		if err != nil {
			return err
		}
		all, err := q.events(cmd.Context(), after, limit)
		if err != nil {
			return err
		}
		err = a.Print(all, func(w io.Writer) { eventTable(w, all.Events) })
		if len(all.Events) == 0 {
			a.Note("no event matches")
		}
		incomplete := reportCoverage(a, all.AuditCoverage, f.Since)
		if all.Next != "" {
			a.Note("for older events, raise --limit or add --after %s", all.Next)
		}
		return cmp.Or(err, incomplete, q.reportDenied())
	})
	flags.register(cmd)
	cmd.Flags().IntVar(&limit, "limit", 50, "show at most this many events")
	cmd.Flags().StringVar(&after, "after", "", "continue where an earlier list ended")
	return cmd
}

func eventTable(w io.Writer, events []dsv.AuditEvent) {
	output.Row(w, "TIME", "CALLER", "OPERATION", "SECRET", "VERSION", "OUTCOME", "COUNT", "FROM", "NODE", "NOTE")
	for _, e := range events {
		output.Row(w, output.FormatTime(e.Time), lookup.FormatCaller(e.Caller, e.CallerName), string(e.Operation),
			secretText(e.Namespace, e.Key, e.Summed), lookup.FormatVersion(e.Version), e.Outcome, strconv.FormatUint(e.Count, 10),
			cmp.Or(e.Address, "-"), string(e.Gateway), eventNote(e))
	}
}

func eventNote(e dsv.AuditEvent) string {
	note := cmp.Or(markText(e.Mark, e.Summed), e.Detail)
	if e.Before+e.After != "" {
		note += ": from [" + e.Before + "] to [" + e.After + "]"
	}
	if e.Replica == "" {
		return note
	}
	return strings.TrimPrefix(note+"; replica "+e.Replica, "; ")
}

func secretText(namespace, key string, summed bool) string {
	switch {
	case summed:
		return cmp.Or(namespace, "*") + ":*"
	case key == "":
		return cmp.Or(namespace, "-")
	}
	return namespace + ":" + key
}

func markText(mark string, summed bool) string {
	switch {
	case summed:
		return "over its budget, so only counted"
	case mark == dsv.AuditUnreported:
		return "UNREPORTED: other nodes gave shards, and this node has no record"
	case mark == dsv.AuditGatewaySilent:
		return "known from other nodes; this one did not answer"
	case mark == dsv.AuditGatewayGap:
		return "known from other nodes; this one's records are gone"
	}
	return mark
}

func nodesText(nodes []dsv.NodeID) string {
	return strings.Join(lists.Map(nodes, func(n dsv.NodeID) string { return string(n) }), ", ")
}
