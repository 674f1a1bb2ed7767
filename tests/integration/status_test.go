package integration

import (
	"fmt"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/long"
)

// TestStatusThroughLossAndReturn: every node that runs says how much is lost
// and how much more may be, and is right about what is still served.
func TestStatusThroughLossAndReturn(t *testing.T) {
	long.Only(t)
	w := quiet(t)
	w.healthy(t)
	p := pathOf(t, "status", "KEY")
	if _, err := w.at[0].Put(t.Context(), p, secret("before"), nil); err != nil {
		t.Fatal(err)
	}
	states := map[int]string{5: dsv.Healthy, 4: dsv.Degraded, 3: dsv.ReadOnly, 2: dsv.Unavailable, 1: dsv.Unavailable}
	writes := 0
	see := func(up int) {
		t.Helper()
		for i := range up {
			var s dsv.Status
			until(t, fmt.Sprintf("%s sees %d nodes", nodeNo(i), up), func() (err error) {
				s, err = w.at[i].Status(t.Context())
				// A node that has just started answers before it has checked its disk, and counts in the margin only then.
				if err == nil && (s.Reachable != up || s.State != states[up] || s.Margin != up-3) {
					err = fmt.Errorf("%s, %d nodes answer, margin %d: %q", s.State, s.Reachable, s.Margin, s.Why)
				}
				return err
			})
			if s.K != 3 || s.N != 5 || s.W != 4 || len(s.Members) != 5 || up < 5 && len(s.Why) == 0 {
				t.Errorf("%s with %d nodes up: margin %d, k %d, n %d, w %d, %d members, why %q", nodeNo(i), up, s.Margin, s.K, s.N, s.W, len(s.Members), s.Why)
			}
			// What the word says must be so.
			_, err := w.at[i].Get(t.Context(), p, nil)
			if serves := err == nil; serves != (up >= 3) {
				t.Errorf("%s says %s, and a read gives %v", nodeNo(i), s.State, err)
			}
			writes++
			_, err = w.at[i].Put(t.Context(), p, secret(fmt.Sprint("write ", writes)), nil)
			if serves := err == nil; serves != (up >= 4) {
				t.Errorf("%s says %s, and a write gives %v", nodeNo(i), s.State, err)
			}
			if up < 4 {
				if _, err := w.at[i].Delete(t.Context(), p, nil); dsv.KindOf(err) != dsv.KindUnavailable {
					t.Errorf("%s says %s, and a delete gives %v", nodeNo(i), s.State, err)
				}
			}
			w.readyFor(t, i, up >= 3, up >= 4)
		}
	}
	see(5)
	for up := 4; up >= 1; up-- {
		if err := w.Node(up).Kill(); err != nil {
			t.Fatal(err)
		}
		see(up)
	}
	for up := 2; up <= 4; up++ {
		if err := w.Node(up - 1).Start(); err != nil {
			t.Fatal(err)
		}
		w.ready(t, up-1)
		see(up)
	}
	if err := w.Node(4).Start(); err != nil {
		t.Fatal(err)
	}
	w.healthy(t) // it repairs the shards of the writes that it missed by itself
	see(5)
	if err := w.StopLog(); err != nil {
		t.Fatal(err)
	}
	for i := range w.Nodes() {
		if s := w.awaitState(t, i, dsv.ReadOnly); s.Log.Available || s.Margin != 2 {
			t.Errorf("%s without a log: available %v, margin %d", nodeNo(i), s.Log.Available, s.Margin)
		}
		w.readyFor(t, i, true, false)
	}
	if err := w.StartLog(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.healthy(t)
}

// readyFor checks what /readyz of node i says of reads and writes. Without "for" it says yes in any case.
func (w *world) readyFor(t *testing.T, i int, read, write bool) {
	t.Helper()
	a := w.asker(t).with("")
	for query, want := range map[string]bool{"": true, "?for=read": read, "?for=write": write} {
		until(t, fmt.Sprintf("/readyz%s of %s says %v", query, nodeNo(i), want), func() error {
			if got := a.do(t, i, "HEAD", "/readyz"+query, ""); got.status != map[bool]int{true: 200, false: 503}[want] {
				return fmt.Errorf("status %d", got.status)
			}
			return nil
		})
	}
}

// TestStoppedNodeHasLeft: a node that is stopped on purpose, here by SIGTERM,
// shows as left to the others, and soon; one that is killed shows as dead.
func TestStoppedNodeHasLeft(t *testing.T) {
	long.Only(t)
	w := quiet(t)
	w.healthy(t)
	shows := func(i int, want string) {
		t.Helper()
		until(t, fmt.Sprintf("%s shows as %s", nodeNo(i), want), func() error {
			s, err := w.at[0].Status(t.Context())
			if err != nil {
				return err
			}
			for _, m := range s.Members {
				if m.Node == w.NodeID(i) && m.State != want {
					return fmt.Errorf("it shows as %s", m.State)
				}
			}
			return nil
		})
	}
	if err := w.Node(4).Stop(); err != nil {
		t.Fatal(err)
	}
	shows(4, "left")
	if err := w.Node(3).Kill(); err != nil {
		t.Fatal(err)
	}
	shows(3, "dead")
	for _, i := range []int{3, 4} {
		if err := w.Node(i).Start(); err != nil {
			t.Fatal(err)
		}
		w.ready(t, i)
		shows(i, "alive")
	}
	w.healthy(t)
}
