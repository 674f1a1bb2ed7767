package replica

import (
	"context"
	"log/slog"

	"github.com/dsvault/dsv"
)

// ErrStopped is returned when the replica stops while a caller waits.
var ErrStopped = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "this node has stopped")

// errStoppedBy is ErrStopped with a cause. A client that gets it asks another node.
func errStoppedBy(cause error) error {
	e := *ErrStopped
	e.Err = cause
	return &e
}

// Lifecycle owns the goroutines of a replica, and remembers why the replica failed.
type Lifecycle struct {
	logger *slog.Logger
	tasks  *Tasks

	failed    context.Context // ends with the reason why the replica cannot go on
	setFailed context.CancelCauseFunc
	running   context.Context // ends when the replica has failed or is closed
	cancel    context.CancelFunc
}

func newLifecycle(logger *slog.Logger) *Lifecycle {
	l := &Lifecycle{logger: logger, tasks: NewTasks()}
	l.failed, l.setFailed = context.WithCancelCause(context.Background())
	l.running, l.cancel = context.WithCancel(l.failed)
	return l
}

// Failed is closed when the replica cannot go on: a record could not be applied, the configuration differs from the
// cluster's, or another process runs as this node.
func (l *Lifecycle) Failed() <-chan struct{} { return l.failed.Done() }

// Err returns why Failed was closed, and nil before that.
func (l *Lifecycle) Err() error { return context.Cause(l.failed) }

// Stopped is closed when the replica has failed or is closed.
func (l *Lifecycle) Stopped() <-chan struct{} { return l.running.Done() }

// fail stops the replica. The first cause stays.
func (l *Lifecycle) fail(cause error) {
	if l.Err() == nil {
		l.setFailed(cause)
		l.logger.Error("this node stops applying the log", "err", cause)
	}
}
