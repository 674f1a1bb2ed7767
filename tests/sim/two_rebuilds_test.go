package sim

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Two copies of the directory rebuild the log at once, under different numbers: one has used a number before,
// whose topics were deleted. The nodes must not end up on two logs.
func TestTwoRebuildsWithDifferentNumbers(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "old")
		time.Sleep(2 * time.Second)
		kafka, other := w.broker.Fake(), w.lay.Dir+"2"
		w.must(errors.Join(exec.Command("cp", "-Rp", w.lay.Dir, other).Run(), kafka.DeleteTopic("sim.log")))
		time.Sleep(20 * time.Second)
		key, err := setup.OperatorKey(w.lay.OperatorKey(1))
		w.must(err)
		rebuildIn := func(ctx context.Context, dir string, beforeWriting func()) error {
			tool, err := setup.Open(dir, onLine(func(line string) {
				if strings.Contains(line, "writing into") {
					beforeWriting()
				}
			}))
			if err != nil {
				return err
			}
			defer tool.Close()
			tool.Dial = w.net.DialFrom("operator")
			return rebuild.Run(ctx, tool, key, rebuild.Options{})
		}
		ctx, interrupt := context.WithCancel(context.Background())
		_ = rebuildIn(ctx, other, interrupt)
		w.must(errors.Join(kafka.DeleteTopic("sim.log.1"), kafka.DeleteTopic("sim.control.1")))

		w.net.DelayBoth("operator", brokerHost, 10*time.Millisecond)
		ended := make(chan error, 2)
		go func() { ended <- rebuildIn(context.Background(), w.lay.Dir, func() {}) }()
		go func() { ended <- rebuildIn(context.Background(), other, func() { time.Sleep(3 * time.Second) }) }()
		for len(ended) < 2 {
			w.restartFor(time.Second)
		}
		if a, b := <-ended, <-ended; a != nil && b != nil { // each has given up the other's log
			w.must(w.rebuildLog(new(strings.Builder), rebuild.Options{}))
		}
		w.restartFor(30 * time.Second)
		for i, s := range w.nodes {
			w.put(i, simPath("K1"), string(s.id))
		}
	})
}
