// Package statuscmd implements dsvctl status, shards and operation, which show the state of a cluster, a secret's
// shards and a write.
package statuscmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/terminal"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// New returns the command dsvctl status.
func New(a *cmdutil.App) *cobra.Command {
	var watch bool
	var margin uint16
	cmd := &cobra.Command{
		Use: "status", Short: "Show whether the cluster is healthy, and what to do if not", Args: cmdutil.Args(0, 0),
		Long: `Show the state of the cluster as one node sees it. Each finding has its cause,
its effects, the next step and a runbook. What is unknown shows as "?". The
margin is the number of machines that can still fail before a secret becomes
unreadable.

All other nodes that this machine reaches are asked too. If they disagree
about the log, that is the first finding.

Exit codes:
  0  healthy
  2  no node answers
  6  degraded or read-only, or the margin is below --require-margin
  7  unavailable, or all nodes asked are sealed
  8  key at risk: if one more keeper restarts, a node that restarts must be
     unsealed by the key custodians`,
		Example: "  dsvctl status --watch\n  dsvctl status --require-margin 2 && ssh n2 reboot",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if watch && cmd.Flags().Changed("require-margin") {
				return cmdutil.Usage("--require-margin sets the exit code, and --watch does not exit: give one of them")
			}
			a.Settings.NoRetry = watch || terminal.Is(a.Stdout) // A user at a terminal wants the bad news at once; a script may wait for a start.
			c, err := a.Client()
			if err != nil {
				return err
			}
			if watch {
				return watchStatus(cmd.Context(), a, c)
			}
			return showStatus(cmd.Context(), a, c, int(margin))
		},
	}
	cmd.Flags().BoolVar(&watch, "watch", false, "refresh every 2 seconds until Ctrl-C; in a pipe, print only when something changes")
	cmd.Flags().Uint16Var(&margin, "require-margin", 0, "also fail if the cluster can lose fewer than `N` more machines")
	return cmd
}

// showStatus prints the status once, and returns its exit code.
func showStatus(ctx context.Context, a *cmdutil.App, c *client.Client, margin int) error {
	s, err := clusterStatus(ctx, a, c)
	if dsv.CodeOf(err) == dsv.CodeSealed && a.PrintsTables() && len(a.Settings.Addr) > 1 {
		rows := sealedTable(ctx, a)
		return cmp.Or[error](a.Print(nil, func(w io.Writer) { fmt.Fprint(w, rows) }), exit.Error(exit.Unavailable))
	}
	if dsv.CodeOf(err) == dsv.CodeLogDiverged {
		a.Note("this node disagrees with others about the log. Keep every disk, and name another node with --addr: see %s",
			health.MembersDisagree.Runbook())
	}
	if err != nil {
		return err
	}
	if err := a.Print(s, func(w io.Writer) { statusTable(w, s) }); err != nil {
		return err
	}
	tooSmall := margin > 0 && s.Margin < margin
	if tooSmall {
		a.Note("the margin is %d, and --require-margin asks for %d", s.Margin, margin)
	}
	switch {
	case s.State == dsv.Healthy && !tooSmall:
		return nil
	case s.State == dsv.Healthy, s.State == dsv.Degraded, s.State == dsv.ReadOnly:
		return exit.Error(exit.Degraded)
	case s.State == dsv.KeyAtRisk:
		return exit.Error(exit.KeyAtRisk)
	}
	return exit.Error(exit.Unavailable)
}

func statusTable(w io.Writer, compared comparedStatus) {
	s := compared.Status
	output.Row(w, fmt.Sprintf("%s  cluster %s  k=%d n=%d w=%d  reachable %d  margin %d (%s)",
		strings.ToUpper(s.State), s.Cluster, s.K, s.N, s.W, s.Reachable, s.Margin, marginsText(s)))
	for _, line := range health.Lines(s.Findings) {
		output.Row(w, line)
	}
	logLine(w, s)
	backupLine(w, s)
	if len(s.Protected) > 0 {
		output.Row(w, "protected, for end-to-end clients only: "+s.Protected.String())
	}
	if len(s.Members) > 0 && s.Members[0].People != "" {
		output.Row(w, fmt.Sprintf("key custodians of %s: %s", s.Members[0].Node, s.Members[0].People))
	}
	output.Row(w)
	output.Row(w, "NODE", "STATE", "SEALED", "POSITION", "LAG", "SHARDS", "MISSING", "STAGED", "DISK FREE", "RTT", "LAST SEEN", "VERSION", "ADDR")
	for _, m := range s.Members {
		memberRow(w, s, m)
	}
	answerLines(w, compared)
	output.Row(w)
	output.Row(w, "KEEPER", "REACHABLE", "HOLDS", "GENERATION", "LAST SEEN", "PROBLEM", "ADDR")
	for _, k := range s.Keepers {
		holds, generation := "?", "?"
		if k.Reachable {
			holds, generation = output.YesNo(k.Holds), strconv.FormatUint(k.Generation, 10)
		}
		output.Row(w, string(k.Keeper), output.YesNo(k.Reachable), holds, generation, output.FormatTime(k.LastSeen), cmp.Or(k.Problem, "-"), k.Addr)
	}
	lookup.DomainLines(w, s.Domains)
}

// memberRow prints one node. Of a node that has not answered, it leaves out the outdated values.
func memberRow(w io.Writer, s dsv.Status, m dsv.MemberStatus) {
	name, sealed := string(m.Node), output.YesNo(m.Sealed)
	if m.Node == s.Node {
		name += "*"
		if !s.Log.Available {
			m.Lag = -1
		}
	}
	if m.Shards < 0 {
		m.Position, m.Lag, m.Staged = -1, -1, -1
		switch {
		case m.State != "alive":
			sealed = "?"
		case !m.Sealed: // Gossip takes some seconds to declare a node dead.
			m.State, sealed = "silent", "?"
		}
	}
	output.Row(w, name, m.State, sealed, output.FormatCount(m.Position%dsv.LogPlaces), output.FormatCount(m.Lag), output.FormatCount(m.Shards), output.FormatCount(m.Holes),
		output.FormatCount(m.Staged), mebibytes(m.DiskFree), rtt(m.RTT), output.FormatTime(m.LastSeen), cmp.Or(m.Software, "?"), m.Addr)
}

// marginsText gives the margins in words. Earlier releases count nodes and not machines, and report fewer margins.
func marginsText(s dsv.Status) string {
	failure := "more machine failure"
	if s.UnsealMargin == nil {
		failure = "more node failure"
	}
	texts := []string{"reads fail"}
	if s.Margin >= 0 {
		texts[0] = "reads survive " + output.Pluralize(s.Margin, failure)
	}
	add := func(margin *int, what, failing string) {
		switch {
		case margin == nil:
		case *margin < 0:
			texts = append(texts, failing)
		default:
			texts = append(texts, fmt.Sprint(what, " ", *margin))
		}
	}
	add(s.WriteMargin, "writes", "writes fail")
	add(s.UnsealMargin, "unsealing", "unsealing needs the key custodians")
	return strings.Join(texts, ", ")
}

// logLine sums up the log and this node's partitions.
func logLine(w io.Writer, s dsv.Status) {
	state := "not available"
	if s.Log.Available {
		state = "available"
	}
	var behind int64
	for _, p := range s.Partitions {
		if p.End < 0 {
			behind = -1
		} else if behind >= 0 {
			behind += max(0, p.End-1-p.Applied)
		}
	}
	output.Row(w, fmt.Sprintf("log %s  brokers %s  partitions %d  records %s  behind %s  oldest wait %s  skipped %d  level %d",
		state, strings.Join(s.Log.Brokers, ","), len(s.Partitions), output.FormatCount(s.Log.Records), output.FormatCount(behind), rtt(s.Log.OldestWait), s.Log.Void, s.Level))
	for _, d := range s.Log.Disks {
		output.Row(w, fmt.Sprintf("  broker %d on %s has %s of %s free", d.Broker, d.Host, mebibytes(d.Free), mebibytes(d.Size)))
	}
	for _, promise := range s.Log.RestsOnService {
		output.Row(w, "  "+promise)
	}
	for _, p := range s.Partitions {
		if p.Diverged != "" {
			output.Row(w, fmt.Sprintf("  partition %d stopped: %s", p.Partition, p.Diverged))
		}
	}
}

// backupLine prints the age of the newest set that can be restored, and that of each node's backup.
func backupLine(w io.Writer, s dsv.Status) {
	line := "backups: too few are known to restore the cluster"
	if !s.Backup.Restorable.IsZero() {
		line = "backups: the newest complete set is " + health.Age(s.Backup.Restorable) + " old"
	}
	ages := lists.FilterMap(s.Members, func(m dsv.MemberStatus) (string, bool) {
		return string(m.Node) + " " + health.Age(m.LastBackup), !m.LastBackup.IsZero()
	})
	if len(ages) > 0 {
		slices.Sort(ages)
		line += " (" + strings.Join(ages, ", ") + ")"
	}
	output.Row(w, line)
}

func mebibytes(n int64) string {
	if n < 0 {
		return "?"
	}
	return strconv.FormatInt(n>>20, 10) + "MiB"
}

func rtt(ms dsv.Millis) string {
	if ms == 0 {
		return "-"
	}
	return strconv.FormatFloat(float64(ms), 'f', 1, 64) + "ms"
}
