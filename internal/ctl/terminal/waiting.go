package terminal

import (
	"context"
	"errors"
	"sync"
	"time"
)

// noticeDelay is how long a command may take before it tells the user that it is waiting.
const noticeDelay = 800 * time.Millisecond

// Notice tells the user once that a command takes long. The time in which the command waits for its input does not count.
// The nil Notice does nothing.
type Notice struct {
	mu    sync.Mutex
	timer *time.Timer
	done  bool
}

type noticeKey struct{}

// StartNotice starts the timer, and calls notify if the command takes long.
// The context that it returns carries the notice to [Await] and [PauseNotice].
func StartNotice(ctx context.Context, notify func()) (context.Context, *Notice) {
	w := &Notice{}
	w.timer = time.AfterFunc(noticeDelay, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if !w.done {
			w.done = true
			notify()
		}
	})
	return context.WithValue(ctx, noticeKey{}, w), w
}

// Stop cancels the notice, because the command has its result, or hands over to a program.
func (w *Notice) Stop() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.done = true
	w.timer.Stop()
}

// PauseNotice stops the timer. resume restarts it from zero.
func PauseNotice(ctx context.Context) (resume func()) {
	w, ok := ctx.Value(noticeKey{}).(*Notice)
	if !ok {
		return func() {}
	}
	w.timer.Stop()
	return func() { w.timer.Reset(noticeDelay) }
}

// ErrInterrupted says that the user has ended a wait for input. It needs no message.
var ErrInterrupted = errors.New("interrupted")

// Await runs read, which waits for a file or a user.
// If ctx is done first, it leaves read running and returns ErrInterrupted.
func Await[T any](ctx context.Context, read func() (T, error)) (T, error) {
	resume := PauseNotice(ctx)
	defer resume()
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		var none T
		return none, ErrInterrupted
	}
}

// AwaitWork is Await for long work without a result.
func AwaitWork(ctx context.Context, work func() error) error {
	_, err := Await(ctx, func() (struct{}, error) { return struct{}{}, work() })
	return err
}
