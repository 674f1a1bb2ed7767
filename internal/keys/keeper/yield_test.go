package keeper

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

// A process was paused; meanwhile its keepers lost everything, or all but one of them,
// and a new machine of the node made a new root key. When the old process wakes up, the
// new key stays with the keepers.
func TestAnOldProcessDoesNotOverwriteANewKey(t *testing.T) {
	for lost := 2; lost <= 3; lost++ {
		bubble(t, func(t *testing.T) {
			w := newWorld(t)
			check, _, _ := w.bootstrapping()
			old := w.client("n1")
			w.obtain(old, w.old(check))
			sleep := w.run(old)
			time.Sleep(time.Minute)
			sleep()
			for i := range lost {
				w.restart(i)
			}
			time.Sleep(2 * DefaultPollInterval)
			c := w.client("n1")
			root, fresh := w.obtain(c, ObtainOptions{NewDirectory: true})
			if !fresh {
				t.Fatal("the test makes no new key")
			}
			c.Close()
			for _, length := range []time.Duration{time.Minute, 0} {
				wake := w.run(old)
				time.Sleep(length)
				wake()
				if again, _ := w.obtain(w.client("n1"), w.old(root.Check())); again.Check() != root.Check() {
					t.Errorf("%d lost: the keepers have lost the new key", lost)
				}
			}
			if a := strings.Join(old.Alarms(), "\n"); !strings.Contains(a, "stop this process if n1 has a new machine") || margin(old) >= 0 {
				t.Errorf("%d lost: %q, %+v", lost, a, old.Status())
			}
		})
	}
}

// Somebody has the identity of a node that runs and gives shares of his own to every
// keeper at once, over the node's or after a restart of all: the node puts its own back.
func TestARunningNodePutsItsShareBack(t *testing.T) {
	for _, restart := range []bool{false, true} {
		bubble(t, func(t *testing.T) {
			w := newWorld(t)
			check, key, _ := w.bootstrapping()
			c := w.client("n1")
			w.obtain(c, w.old(check))
			w.run(c)
			time.Sleep(time.Minute)
			generation := check.Generation + 1
			if restart {
				generation = 1
			}
			s := newSplit("c1", "n1", generation, 2)
			defer s.wipe()
			for i := range w.k {
				if restart {
					w.restart(i)
				}
				if _, err := w.k[i].table.put("n1", s.generation, "", shareOf(s, i)); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(2 * DefaultPollInterval)
			if root, _ := w.obtain(w.client("n1"), w.old(check)); !root.Derive("test").Equal(key) {
				t.Error("another key")
			}
			if margin(c) != 1 || len(c.Alarms()) != 3 {
				t.Errorf("margin %d, alarms %q", margin(c), c.Alarms())
			}
		})
	}
}

// The key was split again, which the node's check does not show. k3 is cut off while custodians unseal the node.
// Afterwards k1 shows the share that it had before: with k3's, these are two of another split. The node must go on
// sending the keepers their shares.
func TestAnEarlierSplitIsNoSuccessor(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var cut, lie atomic.Bool
		var old []byte
		w := &world{memNet: newMemNet(), t: t, logs: &logBuffer{}}
		w.wrap = func(id dsv.NodeID, h http.Handler) http.Handler {
			return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
				switch {
				case id == "k3" && cut.Load():
					panic(http.ErrAbortHandler)
				case id == "k1" && lie.Load():
					rw.Header().Set(headerGeneration, "2")
					rw.Header().Set(headerClaimed, "0")
					rw.Header().Set(headerDigest, digestOf(old))
					_, _ = rw.Write(old)
				default:
					h.ServeHTTP(rw, r)
				}
			})
		}
		for _, id := range []dsv.NodeID{"k1", "k2", "k3"} {
			w.k = append(w.k, w.start(t, id))
		}
		check, _, _ := w.bootstrapping()
		c := w.client("n1")
		root, _ := w.obtain(c, w.old(check))
		people, _ := root.Split(2, 3)
		stop := w.run(c)
		if err := c.Reshare(t.Context(), c.ActiveSet(), func() error { return nil }); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		stop()
		old = w.k[0].share("n1")
		cut.Store(true)
		w.restart(0)
		w.restart(1)
		c = w.client("n1")
		w.sealed(c, w.old(check), time.Minute)
		if err := c.Unseal(people[:2], check); err != nil {
			t.Fatal(err)
		}
		w.obtain(c, w.old(check))
		w.run(c)
		for _, step := range []func(){func() { lie.Store(true) }, func() { cut.Store(false) }, func() { w.restart(1) }, func() {}} {
			time.Sleep(time.Minute)
			step()
		}
		if len(w.k[1].share("n1")) == 0 {
			t.Errorf("k2 stays empty: %q", c.Alarms())
		}
	})
}
