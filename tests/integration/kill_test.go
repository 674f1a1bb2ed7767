package integration

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/ledger"
	"github.com/dsvault/dsv/tests/kit/long"
)

// TestKillAnyTwoNodesDuringWrites: kill -9 of two of five nodes while 16
// clients write. Never may an acknowledged version be missing or hold another
// value on any node, and never may a write that got 503 be there. A 504 is
// settled by its operation's id.
func TestKillAnyTwoNodesDuringWrites(t *testing.T) {
	long.Slow(t)
	pairs := [][2]int{{0, 1}, {2, 4}, {3, 1}, {4, 0}, {1, 2}, {0, 3}, {2, 3}, {1, 4}, {3, 4}, {0, 2}}
	for _, pair := range pairs[:min(*pairsFlag, len(pairs))] {
		t.Run(fmt.Sprintf("n%d and n%d", pair[0]+1, pair[1]+1), func(t *testing.T) { testKillTwo(t, pair) })
	}
}

func testKillTwo(t *testing.T, pair [2]int) {
	w := shared(t)
	var l ledger.Ledger
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	wait := w.load(ctx, t, &l, 16, fmt.Sprintf("kill/%d-%d", pair[0], pair[1]), 12)
	atLeast := func(f ledger.Result, n int, what string) {
		t.Helper()
		until(t, what, func() error {
			if got := l.Count(f); got < n {
				return fmt.Errorf("%d of %d", got, n)
			}
			return nil
		})
	}
	atLeast(ledger.Acknowledged, 150, "writes")
	if err := w.Node(pair[0]).Kill(); err != nil {
		t.Fatal(err)
	}
	atLeast(ledger.Acknowledged, l.Count(ledger.Acknowledged)+50, "writes with one node gone")
	if err := w.Node(pair[1]).Kill(); err != nil {
		t.Fatal(err)
	}
	atLeast(ledger.Refused, l.Count(ledger.Refused)+100, "refusals with two nodes gone")
	gone := l.Count(ledger.Acknowledged)
	for _, i := range pair {
		if err := w.Node(i).Start(); err != nil {
			t.Fatal(err)
		}
	}
	began := time.Now()
	atLeast(ledger.Acknowledged, gone+50, "writes after the return")
	t.Logf("writes again %v after the start of the two", time.Since(began).Round(time.Millisecond))
	cancel()
	wait()
	w.repairCluster(t)
	t.Logf("%d acknowledged, %d refused without effect, %d of unknown outcome (504), %d broken off", l.Count(ledger.Acknowledged), l.Count(ledger.Refused), l.Count(ledger.Unknown), l.Count(ledger.Unanswered))
	w.check(t, &l)
}

// TestKillEverythingDuringWrites: right after the answers every node and every broker is killed.
// No acknowledged version may be missing afterwards.
func TestKillEverythingDuringWrites(t *testing.T) {
	w := shared(t)
	var l ledger.Ledger
	ctx, cancel := context.WithCancel(t.Context())
	wait := w.load(ctx, t, &l, 10, "kill/all", 10)
	until(t, "100 writes", func() error {
		if n := l.Count(ledger.Acknowledged); n < 100 {
			return fmt.Errorf("%d", n)
		}
		return nil
	})
	var wg sync.WaitGroup
	errs := make([]error, w.Nodes()+1)
	for i := range w.Nodes() {
		wg.Go(func() { errs[i] = w.Node(i).Kill() })
	}
	wg.Go(func() { errs[w.Nodes()] = w.StopLog() })
	wg.Wait()
	cancel()
	wait()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	w.repairCluster(t)
	t.Logf("%d acknowledged, %d refused, %d broken off; all serve again %v later", l.Count(ledger.Acknowledged), l.Count(ledger.Refused), l.Count(ledger.Unanswered), time.Since(began).Round(time.Millisecond))
	w.check(t, &l)
}

// TestARefusedWriteIsNeverKept: the log hangs for longer than a request may last.
// Never may a write that got 503 be there when the log goes on; a 504 settles.
func TestARefusedWriteIsNeverKept(t *testing.T) {
	long.Only(t)
	w := shared(t)
	var l ledger.Ledger
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	wait := w.load(ctx, t, &l, 15, "paused", 10)
	count := func(f ledger.Result, more int) {
		t.Helper()
		n := l.Count(f) + more
		until(t, "writes", func() error {
			if got := l.Count(f); got < n {
				return fmt.Errorf("%d of %d", got, n)
			}
			return nil
		})
	}
	for range 2 {
		count(ledger.Acknowledged, 40)
		if err := w.PauseLog(); err != nil {
			t.Fatal(err)
		}
		paused := time.Now()
		count(ledger.Refused, 150)
		until(t, "the end of every request that was in flight", func() error {
			if d := time.Since(paused); d < 5*time.Second {
				return fmt.Errorf("%v", d)
			}
			return nil
		})
		if err := w.ResumeLog(); err != nil {
			t.Fatal(err)
		}
		count(ledger.Acknowledged, 40)
	}
	cancel()
	wait()
	w.awaitConnected(t)
	t.Logf("%d acknowledged, %d refused, %d got 504", l.Count(ledger.Acknowledged), l.Count(ledger.Refused), l.Count(ledger.Unknown))
	if l.Count(ledger.Unknown) == 0 {
		t.Error("no write was in flight when the log stopped: the test tested half of what it should")
	}
	w.check(t, &l)
}
