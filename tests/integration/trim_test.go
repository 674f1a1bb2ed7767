package integration

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
)

// TestTrimmedLog: the log is trimmed again and again while writes go on. A node that was off since
// before, and one that lost its directory, come back by themselves and have every secret.
func TestTrimmedLog(t *testing.T) {
	long.Only(t)
	w := ownWorld(t, "trimmed", 4, func(o *cluster.Options) {
		o.Quorum, o.Partitions, o.KeepLog = dsv.Quorum{N: 4, K: 2, W: 3}, 2, 4*time.Second
	})
	const away, lost = 2, 3
	paths := make([]dsv.Path, 40)
	for i := range paths {
		paths[i] = pathOf(t, fmt.Sprintf("trim/%d", i%4), fmt.Sprintf("KEY-%d", i))
	}
	var slow time.Duration
	write := func(ctx context.Context, i int, v string) {
		began := time.Now()
		if _, err := w.at[i%2].Put(ctx, paths[i], secret(v), nil); err != nil && ctx.Err() == nil {
			t.Errorf("write %s: %v", paths[i], err)
		}
		slow = max(slow, time.Since(began))
	}
	for i := range paths {
		write(t.Context(), i, "first")
	}
	if err := w.Node(away).Stop(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			write(ctx, n%(len(paths)-1), fmt.Sprint(n))
		}
	})
	defer wg.Wait()
	defer cancel()
	begins := func(after int64) (at int64) {
		until(t, "the log is trimmed", func() error {
			s, err := w.at[0].Status(t.Context())
			if err != nil {
				return err
			}
			at = slices.MinFunc(s.Partitions, func(a, b dsv.PartitionStatus) int { return int(a.Begin - b.Begin) }).Begin
			if at <= after {
				return fmt.Errorf("it begins at %d", at)
			}
			return nil
		})
		return at
	}
	back := func(i int) {
		began := time.Now()
		if err := w.Node(i).Start(); err != nil {
			t.Fatal(err)
		}
		w.ready(t, i)
		t.Logf("%s is ready again after %v", w.NodeID(i), time.Since(began))
	}
	first := begins(0)
	back(away)
	until(t, "another node may stop", func() error {
		s, err := w.at[0].Status(t.Context())
		if err != nil {
			return err
		}
		i := slices.IndexFunc(s.Members, func(m dsv.MemberStatus) bool { return m.Node == w.NodeID(lost) })
		if why := s.Members[i].MustRun; len(why) > 0 {
			return fmt.Errorf("not yet: %v", why)
		}
		return nil
	})
	w.wipe(t, lost)
	back(lost)
	begins(first)
	cancel()
	wg.Wait()
	t.Logf("the slowest write took %v", slow)
	for _, i := range []int{away, lost} { // the log may have been trimmed again while it started: then it takes the next checkpoint
		until(t, "it follows all partitions", func() error {
			for _, p := range paths[:4] {
				if _, err := w.at[i].Get(t.Context(), p, nil); err != nil {
					return err
				}
			}
			return nil
		})
	}
	w.awaitConnected(t)
	for _, i := range []int{0, away, lost} {
		f, err := w.at[i].Get(t.Context(), paths[len(paths)-1], nil)
		if err != nil || string(f.Value.Reveal()) != "first" {
			t.Errorf("%s reads %q, %v", w.NodeID(i), f.Value.Reveal(), err)
		}
	}
}
