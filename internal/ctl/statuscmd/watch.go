package statuscmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

const (
	watchInterval = 2 * time.Second
	clearScreen   = "\x1b[H\x1b[2J"
)

// watchStatus shows the status until ctx ends, also through an outage. It redraws a terminal, and otherwise prints
// only when the summary has changed.
func watchStatus(ctx context.Context, a *cmdutil.App, c *client.Client) error {
	redraws := terminal.Is(a.Stdout) && a.PrintsTables() && a.Getenv("TERM") != "dumb"
	var last string
	for wait := time.Duration(0); sleep.For(ctx, wait); wait = watchInterval {
		view, err := viewStatus(ctx, a, c)
		if err != nil {
			return err
		}
		if !redraws && view.summary == last {
			continue
		}
		var lead string
		switch {
		case redraws:
			lead = clearScreen
		case a.Settings.Output == "yaml":
			lead = "---\n"
		case a.PrintsTables() && last != "":
			lead = "\n"
		}
		last = view.summary
		if err := a.Write([]byte(lead)); err != nil {
			return err
		}
		err = a.Print(view.value, func(w io.Writer) {
			output.Row(w, output.FormatTime(dsv.Time{Time: time.Now()}))
			view.table(w)
		})
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// statusView is what a watch shows at one time.
type statusView struct {
	summary string // leaves out what changes all the time, like offsets and ages
	value   any
	table   func(io.Writer)
}

// viewStatus asks for the status once. It returns only errors that waiting does not end.
func viewStatus(ctx context.Context, a *cmdutil.App, c *client.Client) (statusView, error) {
	s, err := clusterStatus(ctx, a, c)
	if err == nil {
		summary := fmt.Sprintln(s.State, s.Margin, s.Reachable, len(s.Why), len(s.Warnings))
		for _, f := range s.Findings {
			summary += fmt.Sprintln(f.ID, f.Subject)
		}
		return statusView{summary, s, func(w io.Writer) { statusTable(w, s) }}, nil
	}
	if code := exit.OfKind[dsv.KindOf(err)]; ctx.Err() != nil || code == exit.Denied || code == exit.Usage {
		return statusView{}, err
	}
	view := statusView{
		summary: "failure " + string(dsv.CodeOf(err)),
		value:   map[string]any{"error": err.Error(), "code": dsv.CodeOf(err)},
		table:   func(w io.Writer) { output.Row(w, "UNKNOWN  "+err.Error()) },
	}
	if dsv.CodeOf(err) == dsv.CodeSealed {
		rows := sealedTable(ctx, a)
		view.summary = rows
		view.table = func(w io.Writer) { fmt.Fprint(w, rows) }
	}
	return view, ctx.Err()
}
