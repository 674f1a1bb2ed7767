package statuscmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// findingLines prints each cause with its effects, and then its next step.
func findingLines(w io.Writer, s dsv.Status) {
	unordered := slices.ContainsFunc(s.Findings, func(f dsv.Finding) bool { return f.Since.IsZero() && f.Next == "" })
	if len(s.Findings) == 0 || unordered {
		reasonLines(w, s)
		return
	}
	var cause dsv.Finding
	for i, f := range s.Findings {
		if f.CausedBy == "" {
			cause = f
			tags := f.ID + ", " + f.Severity
			if !f.Since.IsZero() { // What this command has found by itself has no age.
				tags += ", for " + ageOf(f.Since)
			}
			output.Row(w, fmt.Sprintf("  %s%s [%s]", findingLabel(f), f.Text, tags))
		} else {
			output.Row(w, "    so:    "+findingLabel(f)+f.Text)
		}
		rest := s.Findings[i+1:]
		sameAdvice := len(rest) > 0 && (rest[0].CausedBy != "" || rest[0].Next == cause.Next && rest[0].Runbook == cause.Runbook)
		if !sameAdvice {
			output.Row(w, "    next:  "+cause.Next)
			output.Row(w, "    see:   "+cause.Runbook)
		}
	}
}

func findingLabel(f dsv.Finding) string {
	switch {
	case f.Alarm:
		return "ALARM "
	case f.Severity == "warning":
		return "WARNING "
	}
	return ""
}

// reasonLines is findingLines for a node of an earlier release, which does not order its findings.
func reasonLines(w io.Writer, s dsv.Status) {
	for _, why := range s.Why {
		if !slices.Contains(s.Alarms, why) {
			output.Row(w, "  "+why)
		}
	}
	for _, alarm := range s.Alarms {
		output.Row(w, "  ALARM "+alarm)
	}
	for _, warning := range s.Warnings {
		output.Row(w, "  WARNING "+warning)
	}
}

// ageOf returns the time since t, in the largest unit of which it has two or more.
func ageOf(t dsv.Time) string {
	const day = 24 * time.Hour
	switch d := max(time.Since(t.Time), 0); {
	case d >= 2*day:
		return fmt.Sprintf("%dd", d/day)
	case d >= 2*time.Hour:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d >= 2*time.Minute:
		return fmt.Sprintf("%dm", d/time.Minute)
	default:
		return fmt.Sprintf("%ds", d/time.Second)
	}
}

// backupLine prints the age of the newest set that can be restored, and that of each node's backup.
func backupLine(w io.Writer, s dsv.Status) {
	line := "backups: too few are known to restore the cluster"
	if !s.Backup.Restorable.IsZero() {
		line = "backups: the newest complete set is " + ageOf(s.Backup.Restorable) + " old"
	}
	ages := lists.FilterMap(s.Members, func(m dsv.MemberStatus) (string, bool) {
		return string(m.Node) + " " + ageOf(m.LastBackup), !m.LastBackup.IsZero()
	})
	if len(ages) > 0 {
		slices.Sort(ages)
		line += " (" + strings.Join(ages, ", ") + ")"
	}
	output.Row(w, line)
}

// sealedTimeout is how long each node has to report why it is sealed.
const sealedTimeout = 3 * time.Second

// sealedTable queries each address by itself, since a sealed node knows nothing of the others. It returns the rows.
func sealedTable(ctx context.Context, a *cmdutil.App) string {
	ctx, cancel := context.WithTimeout(ctx, sealedTimeout)
	defer cancel()
	all := a.Settings.Addr
	defer func() { a.Settings.Addr = all }()
	a.Settings.NoRetry = true
	clients, errs := make([]*client.Client, len(all)), make([]error, len(all))
	for i, addr := range all {
		a.Settings.Addr = []string{addr}
		clients[i], errs[i] = a.Client()
	}
	lists.Parallel(clients, func(i int, c *client.Client) {
		if c != nil {
			defer c.Close()
			_, errs[i] = c.Status(ctx)
		}
	})

	var states []string
	addresses := map[string][]string{} // by state
	for i, err := range errs {
		state := stateAfter(err)
		if addresses[state] == nil {
			states = append(states, state)
		}
		addresses[state] = append(addresses[state], strings.TrimPrefix(all[i], "https://"))
	}
	var rows strings.Builder
	output.Row(&rows, "UNAVAILABLE  the nodes that were asked are sealed, or do not answer")
	for _, state := range states {
		output.Row(&rows, "  "+strings.Join(addresses[state], ", "))
		output.Row(&rows, "    "+state)
	}
	return rows.String()
}

// stateAfter describes a node by the error of a request for its status.
func stateAfter(err error) string {
	switch {
	case err == nil:
		return "was unsealed just now"
	case dsv.CodeOf(err) == client.CodeUnreachable:
		return "no answer"
	case dsv.CodeOf(err) == dsv.CodeSealed:
		return dsv.AsError(err).Detail
	}
	return err.Error()
}
