package limit

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func acquire(t *testing.T, q *Queue, caller string, n int64) (release func()) {
	t.Helper()
	release, err := q.Acquire(t.Context(), caller, n, 10)
	if err != nil {
		t.Error(err)
		return func() {}
	}
	return release
}

// A small request does not overtake a large one of the same caller, and other callers do not wait at all.
func TestQueueServesEachCallerInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		release := acquire(t, &q, "a", 6)
		served := make(chan int64, 2)
		for _, n := range []int64{10, 1} {
			go func() {
				defer acquire(t, &q, "a", n)()
				served <- n
			}()
			synctest.Wait()
		}
		acquire(t, &q, "b", 10)()
		if len(served) > 0 {
			t.Fatalf("a request for %d did not wait", <-served)
		}
		release()
		order := []int64{<-served, <-served}
		if !slices.Equal(order, []int64{10, 1}) {
			t.Errorf("served in the order %v", order)
		}
	})
}

func TestQueueForgetsACancelledWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		release := acquire(t, &q, "a", 6)
		ctx, cancel := context.WithCancel(t.Context())
		failed := make(chan error)
		go func() {
			_, err := q.Acquire(ctx, "a", 10, 10)
			failed <- err
		}()
		synctest.Wait()
		cancel()
		if err := <-failed; !errors.Is(err, context.Canceled) {
			t.Errorf("the waiter got %v", err)
		}
		acquire(t, &q, "a", 4)()
		if q.Len() != 1 {
			t.Errorf("%d callers are known while one holds something", q.Len())
		}
		release()
		if q.Len() != 0 {
			t.Errorf("%d callers are left", q.Len())
		}
	})
}

func TestQueueGivesFreeRoomToALateRequest(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var q Queue
	unlock, err := q.Lock(ctx, "a")
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	if _, err := q.Lock(ctx, "a"); !errors.Is(err, context.Canceled) {
		t.Errorf("a second lock: %v", err)
	}
}

// Lanes are dropped and made again all the time here. A key must still have one holder at most.
func TestLockExcludesAndForgets(t *testing.T) {
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	var q Queue
	var holders [1000]atomic.Int32
	var all sync.WaitGroup
	for _, ctx := range slices.Repeat([]context.Context{t.Context(), cancelled}, 4) {
		all.Go(func() {
			for key := range holders {
				unlock, err := q.Lock(ctx, strconv.Itoa(key))
				if err != nil {
					continue
				}
				if holders[key].Add(1) != 1 {
					t.Errorf("key %d has two holders", key)
				}
				runtime.Gosched()
				holders[key].Add(-1)
				unlock()
			}
		})
	}
	all.Wait()
	if q.Len() != 0 {
		t.Errorf("%d keys are left", q.Len())
	}
}
