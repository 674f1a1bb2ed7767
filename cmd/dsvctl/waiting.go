package main

import (
	"context"
	"os"
	"sync"
	"time"
)

// patience is how long a command may take before it says that it waits.
const patience = 800 * time.Millisecond

// waitNotice says once that a command takes long. The time in which the command waits for its input does not
// count. The nil waitNotice says nothing.
type waitNotice struct {
	mu    sync.Mutex
	timer *time.Timer
	over  bool
}

type waitNoticeKey struct{}

// startWaitNotice begins to count. The context that it returns carries the notice to await.
func (a *app) startWaitNotice(ctx context.Context) context.Context {
	if !a.tellsOfWaiting() {
		return ctx
	}
	w := &waitNotice{}
	stderr := app{stderr: a.stderr}
	w.timer = time.AfterFunc(patience, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if !w.over {
			w.over = true
			stderr.note("dsvctl: still working, or waiting for an answer; Ctrl-C ends it")
		}
	})
	a.waiting = w
	return context.WithValue(ctx, waitNoticeKey{}, w)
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
	return terminal(stderr) || a.set.Output != "json" && !os.SameFile(out, errs)
}

// end keeps the notice from coming: the command has its result, or hands over to a program.
func (w *waitNotice) end() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.over = true
	w.timer.Stop()
}

// pauseWaitNotice stops the count. It begins anew with resume.
func pauseWaitNotice(ctx context.Context) (resume func()) {
	w, ok := ctx.Value(waitNoticeKey{}).(*waitNotice)
	if !ok {
		return func() {}
	}
	w.timer.Stop()
	return func() { w.timer.Reset(patience) }
}
