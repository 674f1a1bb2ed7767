package cmdutil

import (
	"context"
	"os"

	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

// startWaitNotice makes the command print a notice if it takes long. The returned context carries the notice.
func startWaitNotice(ctx context.Context, a *App) context.Context {
	if !showsWaitNotes(a) {
		return ctx
	}
	stderr := a.Stderr
	ctx, a.Waiting = terminal.StartNotice(ctx, func() {
		output.Note(stderr, "dsvctl: still working, or waiting for an answer; Ctrl-C ends it")
	})
	return ctx
}

// showsWaitNotes reports whether notes that depend on timing may be printed. They may not where a program parses
// standard error: with -o json, or if it shares a pipe or file with standard output, as in $(dsvctl … 2>&1).
func showsWaitNotes(a *App) bool {
	stdout, _ := a.Stdout.(*os.File)
	stderr, _ := a.Stderr.(*os.File)
	out, err1 := stdout.Stat()
	errs, err2 := stderr.Stat()
	if err1 != nil || err2 != nil || a.Getenv("DSV_QUIET") != "" {
		return false
	}
	return terminal.Is(stderr) || a.Settings.Output != "json" && !os.SameFile(out, errs)
}
