package keeper

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"
)

// The file goes from 2 of 3 to 3 of 5, and k1 is away for a minute from when k4 gets its share. The shares left by that
// attempt must not be taken for those of a newer process.
func TestANodeDoesNotYieldToItsOwnSplit(t *testing.T) {
	bubble(t, func(t *testing.T) {
		k := newKeepers(t, "k1", "k2", "k3")
		k.add("k4")
		k.add("k5")
		var once atomic.Bool
		k.after = func() {
			if len(k.list["k4"].share("n1")) > 0 && !once.Swap(true) {
				k.silence("k1", true)
			}
		}
		c := k.node()
		k.obtain(c, k.old(k.check))
		defer k.run(c)()
		time.Sleep(time.Minute)
		k.silence("k1", false)
		time.Sleep(time.Minute)
		if c.Threshold() != 3 || len(c.Alarms()) > 0 {
			t.Errorf("threshold %d, alarms %q", c.Threshold(), c.Alarms())
		}
	})
}

// An attacker with the node's certificate overwrites the shares with ones that look like those of a change, and make no key.
func TestWellFormedFalseSharesRaiseAnAlarm(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		check, _, _ := w.bootstrapping()
		c := w.client("n1")
		w.obtain(c, w.old(check))
		defer w.run(c)()
		time.Sleep(time.Minute)
		for i, l := range w.client("n1").conns {
			a, _ := l.do(t.Context(), http.MethodGet, 0, "", nil)
			s, err := decodeShare(a.body)
			if err == nil {
				s.generation, s.y = s.generation+1, make([]byte, keySize)
				s.splitCheck[0] ^= byte(i + 1)
				_, err = l.put(t.Context(), a.generation+1, "", s.encode())
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		if len(c.Alarms()) == 0 {
			t.Error("no alarm")
		}
	})
}
