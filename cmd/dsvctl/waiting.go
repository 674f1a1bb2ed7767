package main

import (
	"context"
	"os"

	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/terminal"
	"github.com/dsvault/dsv/internal/cli/waiting"
)

// startWaitNotice has the command say if it takes long. The context that it returns carries the notice.
func (a *app) startWaitNotice(ctx context.Context) context.Context {
	if !a.tellsOfWaiting() {
		return ctx
	}
	stderr := a.stderr
	ctx, a.waiting = waiting.Start(ctx, func() {
		output.Note(stderr, "dsvctl: still working, or waiting for an answer; Ctrl-C ends it")
	})
	return ctx
}

// tellsOfWaiting reports whether notes that depend on timing are welcome. They are not where a program parses
// standard error: with -o json, or if it shares a pipe or file with standard output, as in $(dsvctl … 2>&1).
func (a *app) tellsOfWaiting() bool {
	stdout, _ := a.stdout.(*os.File)
	stderr, _ := a.stderr.(*os.File)
	out, err1 := stdout.Stat()
	errs, err2 := stderr.Stat()
	if err1 != nil || err2 != nil || a.getenv("DSV_QUIET") != "" {
		return false
	}
	return terminal.Is(stderr) || a.set.Output != "json" && !os.SameFile(out, errs)
}
