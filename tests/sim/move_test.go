package sim

import (
	"bytes"
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/setup"
)

// stopAt ends a command when it says some words.
type stopAt struct {
	words string
	stop  context.CancelFunc
}

func (s stopAt) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(s.words)) {
		s.stop()
	}
	return len(p), nil
}

// A move is interrupted when the old log is closed, and then a node dies. The same command must get writes going again.
func TestMoveGoesOnWithoutANode(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		r := newRun(t, dir, 4, &counts{})
		defer r.close()
		old := r.anotherBroker()
		defer old.Close()
		move := func(ctx context.Context, out io.Writer) error {
			tool, key := r.openTool(out)
			defer tool.Close()
			done := make(chan error, 1)
			go func() { done <- tool.MoveLog(ctx, key, r.broker.Addrs(), setup.Rebuilding{Newest: true}) }()
			for len(done) == 0 {
				time.Sleep(100 * time.Millisecond)
				r.supervise()
			}
			return <-done
		}
		ctx, stop := context.WithCancel(r.ctx)
		defer stop()
		if move(ctx, stopAt{"has closed the log", stop}) == nil {
			t.Fatal("the move was not interrupted")
		}
		r.kill(true, r.nodes[4])
		time.Sleep(10 * time.Second)
		r.must(move(r.ctx, r.story))
		if g := r.nodes[0].replica().Log().Generation(); g == 0 {
			t.Error("n1 follows the old log")
		}
	})
}
