package keeper

import (
	"strings"
	"testing"
	"time"
)

// A process was paused; meanwhile its keepers lost everything, or all but one of them,
// and a new machine of the node made a new root key. When the old process wakes up, the
// new key stays with the keepers.
func TestAnOldProcessDoesNotOverwriteANewKey(t *testing.T) {
	for lost := 2; lost <= 3; lost++ {
		bubble(t, func(t *testing.T) {
			w := newWorld(t)
			check, _, _ := w.dayZero()
			old := w.client("n1")
			w.obtain(old, w.old(check))
			sleep := w.run(old)
			time.Sleep(time.Minute)
			sleep()
			for i := range lost {
				w.restart(i)
			}
			time.Sleep(2 * DefaultPollEvery)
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
			check, key, _ := w.dayZero()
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
			time.Sleep(2 * DefaultPollEvery)
			if root, _ := w.obtain(w.client("n1"), w.old(check)); !root.Derive("test").Equal(key) {
				t.Error("another key")
			}
			if margin(c) != 1 || len(c.Alarms()) != 3 {
				t.Errorf("margin %d, alarms %q", margin(c), c.Alarms())
			}
		})
	}
}
