package keeper

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/long"
)

func TestDayZeroThenRestart(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		c := w.client("n1")
		if c.Reason() == "" || margin(c) >= 0 {
			t.Error("not sealed before Obtain")
		}
		root, fresh := w.obtain(c, ObtainOptions{NewDirectory: true})
		if !fresh || root.Check().Generation != 1 || c.Reason() != "" || margin(c) != 1 {
			t.Fatalf("%+v %q margin %d", root.Check(), c.Reason(), margin(c))
		}
		key := root.Derive("a")
		if key.Len() != 32 || key.Equal(root.Derive("b")) || !key.Equal(root.Derive("a")) {
			t.Error("derived keys")
		}
		seen := map[string]bool{}
		for _, k := range w.k {
			s, err := decodeShare(k.share("n1"))
			if err != nil || s.node != "n1" || s.cluster != "c1" || s.threshold != 2 {
				t.Fatalf("keeper %s: %v", k.id, err)
			}
			seen[string(s.y)] = true
		}
		if len(seen) != 3 {
			t.Error("keepers share a share")
		}
		check := root.Check()
		for name, opt := range map[string]ObtainOptions{
			"old directory": {}, "known": w.old(check), "new directory": {NewDirectory: true},
			"new directory, known": {NewDirectory: true, Known: &check},
		} {
			again, fresh := w.obtain(w.client("n1"), opt)
			if fresh || again.Check() != root.Check() || !again.Derive("a").Equal(key) {
				t.Errorf("%s: another key", name)
			}
		}
		// Another node has another key and sees nothing of this one.
		other, fresh := w.obtain(w.client("n2"), ObtainOptions{NewDirectory: true})
		if !fresh || other.Derive("a").Equal(key) {
			t.Error("two nodes share a key")
		}
	})
}

func TestAnyThresholdOfKeepersIsEnough(t *testing.T) {
	for down := range 3 {
		bubble(t, func(t *testing.T) {
			w := newWorld(t)
			check, key, _ := w.bootstrapping()
			w.k[down].stop()
			c := w.client("n1")
			start := time.Now()
			root, fresh := w.obtain(c, w.old(check))
			if !root.Derive("test").Equal(key) || fresh {
				t.Error("another key")
			}
			if d := time.Since(start); d > time.Second {
				t.Errorf("took %v", d)
			}
		})
	}
}

func TestOldDirectoryStaysSealed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		check, key, shares := w.bootstrapping()
		for i := range w.k {
			w.restart(i) // all memory is gone
		}
		for _, opt := range []ObtainOptions{w.old(check), {}, {NewDirectory: true, Known: &check}} {
			err := w.sealed(w.client("n1"), opt, 3*time.Minute)
			for _, part := range []string{"0 of 2", "keeper k1 holds no share", "keeper k3 holds no share", "dsvctl unseal"} {
				if !strings.Contains(err.Error(), part) {
					t.Errorf("%q is not in %v", part, err)
				}
			}
		}
		for _, k := range w.k {
			if a, _ := k.table.get("n1"); a.generation > 0 || a.claimed > 0 {
				t.Errorf("keeper %s was written to", k.id)
			}
		}
		// One share is not enough; the second opens it.
		w.k[1].plant(t, "n1", 1, shares[1])
		c := w.client("n1")
		w.sealed(c, w.old(check), 3*time.Minute)
		if !strings.Contains(c.Reason(), "1 of 2") {
			t.Error(c.Reason())
		}
		w.k[2].plant(t, "n1", 1, shares[2])
		root, _ := w.obtain(c, w.old(check))
		if !root.Derive("test").Equal(key) {
			t.Error("another key")
		}
	})
}

// The reason counts what the key takes, not what the node is set to now.
func TestReasonTellsTheThresholdOfTheKey(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		s := newSplit("c1", "n1", 1, 3)
		defer s.wipe()
		for i, k := range w.k[:2] {
			k.plant(t, "n1", 1, shareOf(s, i))
		}
		c := w.client("n1")
		w.sealed(c, w.old(s.rootCheck()), time.Minute)
		if !strings.Contains(c.Reason(), "2 of 3 shares") {
			t.Error(c.Reason())
		}
	})
}

func TestReasonAsksForSilentKeepersOnlyIfTheyCouldHelp(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		s := newSplit("c1", "n1", 1, 2)
		defer s.wipe()
		w.k[0].stop()
		reason := func() string {
			c := w.client("n1")
			w.sealed(c, w.old(s.rootCheck()), time.Minute)
			return c.Reason()
		}
		if got := reason(); strings.Contains(got, "start the keepers") || !strings.Contains(got, "dsvctl unseal") {
			t.Errorf("both other keepers are empty: %s", got)
		}
		w.k[1].plant(t, "n1", 1, shareOf(s, 1))
		if got := reason(); !strings.Contains(got, "start the keepers") {
			t.Errorf("one share is missing: %s", got)
		}
	})
}

func TestSealedNodeUnsealsWhenKeepersReturn(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		check, key, shares := w.bootstrapping()
		for _, k := range w.k {
			k.stop()
		}
		c := w.client("n1")
		type result struct {
			root *Root
			err  error
		}
		done := make(chan result, 1)
		go func() {
			root, _, err := c.Obtain(t.Context(), w.old(check))
			done <- result{root, err}
		}()
		time.Sleep(3 * time.Minute)
		if !strings.Contains(c.Reason(), "connection refused") {
			t.Error(c.Reason())
		}
		for i := range 2 {
			w.k[i] = w.start(t, w.k[i].id)
			w.k[i].plant(t, "n1", 1, shares[i])
		}
		start := time.Now()
		r := <-done
		if r.err != nil || !r.root.Derive("test").Equal(key) || time.Since(start) > DefaultPollInterval+time.Second {
			t.Errorf("%v after %v", r.err, time.Since(start))
		}
		r.root.Wipe()
	})
}

func TestNewDirectoryWaitsForASilentKeeper(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		w.k[2].stop()
		c := w.client("n1")
		w.sealed(c, ObtainOptions{NewDirectory: true}, 3*time.Minute)
		if !strings.Contains(c.Reason(), "every keeper") || !strings.Contains(c.Reason(), "k3 does not answer") {
			t.Error(c.Reason())
		}
		for _, k := range w.k[:2] {
			if a, _ := k.table.get("n1"); a.generation > 0 || a.claimed > 0 {
				t.Errorf("keeper %s was written to", k.id)
			}
		}
		w.k[2] = w.start(t, "k3")
		if _, fresh := w.obtain(c, ObtainOptions{NewDirectory: true}); !fresh {
			t.Error("not new")
		}
	})
}

// The third keeper answers every question but takes nothing: the new key must
// not be handed out while it has not confirmed.
func TestNewKeyWaitsForAllToConfirm(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		refuse := true
		w.k[2].table.persist = func(string, uint64, []byte) error {
			if refuse {
				return fmt.Errorf("disk full")
			}
			return nil
		}
		c := w.client("n1")
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		done := make(chan error, 1)
		var root *Root
		go func() {
			var err error
			root, _, err = c.Obtain(ctx, ObtainOptions{NewDirectory: true})
			done <- err
		}()
		time.Sleep(time.Minute)
		select {
		case err := <-done:
			t.Fatalf("handed out with two of three: %v", err)
		default:
		}
		if w.k[0].share("n1") == nil || !strings.Contains(c.Reason(), "confirmed") {
			t.Error(c.Reason())
		}
		w.k[2].table.mu.Lock()
		refuse = false
		w.k[2].table.mu.Unlock()
		if err := <-done; err != nil || w.k[2].share("n1") == nil {
			t.Fatal(err)
		}
		root.Wipe()
	})
}

// A keeper that holds something else counts for nothing. A node that runs puts
// its own share back and raises an alarm.
func TestWrongSharesAreLeftOutAndPutRight(t *testing.T) {
	long.Only(t)
	flip := func(b []byte, at int) []byte { b[at] ^= 1; return b }
	lie := func(b []byte, change func(*share)) []byte {
		s, err := decodeShare(b)
		if err != nil {
			t.Fatal(err)
		}
		change(&s)
		return s.encode() // the last digest is right
	}
	foreign := func(node dsv.NodeID, cluster string, generation uint64) []byte {
		s := newSplit(cluster, node, generation, 2)
		defer s.wipe()
		return shareOf(s, 0)
	}
	tests := []struct {
		name       string
		generation uint64
		make       func(shares [][]byte) []byte
		problem    string
	}{
		{"damaged", 1, func(s [][]byte) []byte { return flip(s[0], 70) }, "damaged"},
		{"cut off", 1, func(s [][]byte) []byte { return s[0][:50] }, "damaged"},
		{"garbage", 1, func([][]byte) []byte { return []byte("x") }, "damaged"},
		{"lying y", 1, func(s [][]byte) []byte { return lie(s[0], func(s *share) { s.y[3] ^= 1 }) }, "another split"},
		{"lying x", 1, func(s [][]byte) []byte { return lie(s[0], func(s *share) { s.x ^= 0x55 }) }, "another split"},
		{"lying check value", 1, func(s [][]byte) []byte { return lie(s[0], func(s *share) { s.splitCheck[0] ^= 1 }) }, "another split"},
		{"lying key check", 1, func(s [][]byte) []byte { return lie(s[0], func(s *share) { s.keyCheck[0] ^= 1 }) }, "another root key"},
		{"lying threshold", 1, func(s [][]byte) []byte { return lie(s[0], func(s *share) { s.threshold = 3 }) }, "another split"},
		{"another keeper's share", 1, func(s [][]byte) []byte { return s[1] }, ""},
		{"another node's share", 1, func([][]byte) []byte { return foreign("n2", "c1", 1) }, "another node (n2)"},
		{"another cluster's share", 1, func([][]byte) []byte { return foreign("n1", "c2", 1) }, "another cluster"},
		{"another root key", 1, func([][]byte) []byte { return foreign("n1", "c1", 1) }, "another root key"},
		{"higher generation", 2, func([][]byte) []byte { return foreign("n1", "c1", 2) }, "another root key"},
	}
	for _, tt := range tests {
		for _, known := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, known %v", tt.name, known), func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					w := newWorld(t)
					check, key, shares := w.bootstrapping()
					bad := tt.make(clone(shares))
					w.k[0].plant(t, "n1", tt.generation, bad)
					opt := ObtainOptions{}
					if known {
						opt = w.old(check)
					}
					// Two right ones and a wrong one: the key, and the culprit by name.
					c := w.client("n1")
					root, _ := w.obtain(c, opt)
					if !root.Derive("test").Equal(key) {
						t.Fatal("a wrong key")
					}
					stop := w.run(c)
					time.Sleep(time.Minute)
					if alarms := strings.Join(c.Alarms(), "; "); tt.problem == "" != (alarms == "") || !strings.Contains(alarms, tt.problem) || strings.Contains(alarms, "keeper k2") {
						t.Errorf("alarms %q, want %q", alarms, tt.problem)
					}
					if margin(c) != 1 || len(w.places()) != 3 {
						t.Errorf("margin %d, places %v", margin(c), w.places())
					}
					stop()
					for i, k := range w.k {
						k.plant(t, "n1", 1, shares[i])
					}
					w.k[0].plant(t, "n1", tt.generation, bad)

					// One right one and the wrong one: sealed, never a wrong key, not
					// even for a new directory.
					w.k[2].stop()
					w.sealed(w.client("n1"), opt, 3*time.Minute)
					w.sealed(w.client("n1"), ObtainOptions{NewDirectory: true}, 3*time.Minute)
					// The same when the third answers, and is empty: nobody makes a new
					// key over something that cannot be read.
					if _, wrong := decodeHeld(response{body: bad}, &c.cfg, nil); wrong != "" {
						w.k[2] = w.start(t, "k3")
						w.sealed(w.client("n1"), ObtainOptions{NewDirectory: true}, 3*time.Minute)
					}
				})
			})
		}
	}
}

// Keepers that are fewer than the threshold, but all that answer, offer a root
// key of their own with a threshold they can reach.
func TestFewKeepersCannotOfferAKeyOfTheirOwn(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		for _, id := range []dsv.NodeID{"k4", "k5"} {
			w.k = append(w.k, w.start(t, id))
		}
		for range 2 {
			s := newSplit("c1", "n1", 7, 2)
			defer s.wipe()
			w.k[0].plant(t, "n1", 7, shareOf(s, 0))
			w.k[1].plant(t, "n1", 7, shareOf(s, 1))
			c, err := NewClient(ClientConfig{Cluster: "c1", Node: "n1", Threshold: 3, Dial: w.dial, Insecure: true, Bootstrap: noRivalActive,
				Keepers: []dsv.KeeperAddress{at("k1", "k1"), at("k2", "k2"), at("k3", "k3"), at("k4", "k4"), at("k5", "k5")}})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			w.sealed(c, ObtainOptions{NewDirectory: true}, time.Minute)
			wantProblem(t, c, "k1", "threshold of 3")
			// Who remembers the key takes it: the threshold was raised since.
			root, _ := w.obtain(c, ObtainOptions{Known: &Check{7, s.keyCheck}})
			root.Wipe()
		}
	})
}
