package replica

import (
	"context"
	"sync"
)

// Tasks runs goroutines that have to end before their owner is closed. Create it
// with NewTasks.
type Tasks struct {
	Ctx    context.Context // ends when Close is called
	cancel context.CancelFunc
	mu     sync.Mutex // so that Go starts nothing once Close waits
	wg     sync.WaitGroup
}

// NewTasks returns Tasks that run nothing yet.
func NewTasks() *Tasks {
	t := &Tasks{}
	t.Ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Go runs f on its own goroutine. After Close it returns false and does not run f.
func (t *Tasks) Go(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.Ctx.Err() != nil {
		return false
	}
	t.wg.Go(f)
	return true
}

// Close ends Ctx and returns when all goroutines have returned.
func (t *Tasks) Close() {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.wg.Wait()
}
