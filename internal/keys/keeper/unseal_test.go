package keeper

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// TestCustodiansEndTheWait: all keepers have lost everything. Shares of another key
// change nothing; the right ones open the node, which refills the keepers.
func TestCustodiansEndTheWait(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		check, derived, _ := w.bootstrapping()
		root, _ := w.obtain(w.client("n1"), w.old(check))
		custodianShares, err := root.Split(2, 3)
		if err != nil {
			t.Fatal(err)
		}
		foreign, _ := w.obtain(w.client("n2"), ObtainOptions{NewDirectory: true})
		others, err := foreign.Split(2, 3)
		if err != nil {
			t.Fatal(err)
		}
		for i := range w.k {
			w.restart(i)
		}

		c := w.client("n1")
		w.sealed(c, w.old(check), time.Minute)
		for name, shares := range map[string][][]byte{"too few": custodianShares[:1], "of another node": others[:2], "mixed": {custodianShares[0], others[1]}} {
			if err := c.Unseal(shares, check); err == nil {
				t.Errorf("%s: taken", name)
			}
		}
		w.sealed(c, w.old(check), time.Minute)

		opened := make(chan *Root)
		go func() {
			root, _, err := c.Obtain(context.Background(), w.old(check))
			if err != nil {
				t.Error(err)
			}
			opened <- root
		}()
		if err := c.Unseal([][]byte{custodianShares[2], custodianShares[0]}, check); err != nil {
			t.Fatal(err)
		}
		got := <-opened
		if !got.Derive("test").Equal(derived) || got.Check().Value != check.Value || got.Check().Generation <= check.Generation {
			t.Errorf("another key: %+v", got.Check())
		}
		stop := w.run(c)
		time.Sleep(DefaultPollInterval)
		synctest.Wait()
		stop()
		if margin(c) != 1 || len(c.Alarms()) > 0 {
			t.Errorf("the keepers are not refilled: %+v, %q", c.Status(), c.Alarms())
		}
		again, _ := w.obtain(w.client("n1"), w.old(got.Check()))
		if !again.Derive("test").Equal(derived) {
			t.Error("the keepers give another key")
		}
	})
}

// The key was split again since the node's start, and one keeper survives the power cut. Its share is no sign of an attacker.
func TestCustodiansAfterAReshare(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		check, _, _ := w.bootstrapping()
		c := w.client("n1")
		root, _ := w.obtain(c, w.old(check))
		custodianShares, err := root.Split(2, 3)
		stop := w.run(c)
		if err := errors.Join(err, c.Reshare(t.Context(), c.ActiveSet(), func() error { return nil })); err != nil {
			t.Fatal(err)
		}
		time.Sleep(DefaultPollInterval)
		stop()
		w.restart(0)
		w.restart(1)

		c = w.client("n1")
		if err := c.Unseal(custodianShares[:2], check); err != nil {
			t.Fatal(err)
		}
		w.obtain(c, w.old(check))
		stop = w.run(c)
		time.Sleep(DefaultPollInterval)
		stop()
		if margin(c) != 1 || len(c.Alarms()) > 0 {
			t.Errorf("keepers %+v, alarms %q", c.Status(), c.Alarms())
		}
	})
}

// A node that has given up its key gets a new one at once, and the same one if it starts over.
func TestRetiredKey(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		old, derived, _ := w.bootstrapping()
		opt, began := ObtainOptions{NewDirectory: true, Retired: &old}, time.Now()
		root, fresh := w.obtain(w.client("n1"), opt)
		if !fresh || root.Derive("test").Equal(derived) || time.Since(began) > time.Second {
			t.Errorf("fresh %v after %v, or the old key", fresh, time.Since(began))
		}
		if again, _ := w.obtain(w.client("n1"), opt); again.Check() != root.Check() {
			t.Error("a second start makes a third key")
		}
		w.sealed(w.client("n1"), w.old(old), time.Minute) // no keeper has the old one any more
	})
}

// A process is paused between the keepers' answers and its look at them. When it wakes, these old answers
// must not pass for a recent meeting: it would put its shares over those of its successor.
func TestPausedInALook(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		check, _, _ := w.bootstrapping()
		c := w.client("n1")
		w.obtain(c, w.old(check))
		own := observation{at: time.Now(), holds: true}
		time.Sleep(time.Minute)
		c.superseded(own.at, []observation{own, own, own})
		other := observation{at: time.Now(), otherSplit: [32]byte{1}, response: response{generation: 1}}
		if !c.superseded(other.at, []observation{other, other, other}) {
			t.Error("it does not yield")
		}
	})
}
