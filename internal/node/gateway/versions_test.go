package gateway_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/core"
)

// The life of one secret by number and by time, from every node.
func TestVersionsAndInstants(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		s := n.Session()
		start := time.Now()
		pause := func() time.Time { time.Sleep(time.Second); at := time.Now(); time.Sleep(time.Second); return at }
		if _, err := send(n, dsv.OpUpdate, s, write("K", "one")); dsv.KindOf(err) != dsv.KindNotFound {
			t.Errorf("update of nothing: %v", err)
		}
		if _, err := send(n, dsv.OpCreate, s, write("K", "one")); err != nil {
			t.Fatal(err)
		}
		_, err := send(n, dsv.OpCreate, s, write("K", "one"))
		kind(t, "create of a live one", err, dsv.KindConflict)
		in1 := pause()
		if _, err := send(n, dsv.OpUpdate, s, write("K", "two")); err != nil {
			t.Fatal(err)
		}
		in2 := pause()
		if _, err := send(n, dsv.OpDelete, s, request{Path: path("K")}); err != nil {
			t.Fatal(err)
		}
		gone := pause()
		_, err = send(n, dsv.OpDelete, s, request{Path: path("K")})
		kind(t, "delete of a deleted one", err, dsv.KindNotFound)
		if _, err := send(n, dsv.OpUndelete, s, request{Path: path("K")}); err != nil {
			t.Fatal(err)
		}
		_, err = send(n, dsv.OpUndelete, s, request{Path: path("K")})
		kind(t, "undelete of a live one", err, dsv.KindConflict)
		back := pause()
		if _, err := send(n, dsv.OpPut, s, write("K", "three")); err != nil {
			t.Fatal(err)
		}
		in3 := pause()
		for _, m := range c.Nodes {
			f, err := get(m, dsv.ReadOptions{})
			value(t, "latest", f, err, "three", 3)
			for v, want := range []string{"one", "two", "three"} {
				f, err := get(m, dsv.ReadOptions{Version: uint64(v + 1)})
				value(t, "by number", f, err, want, uint64(v+1))
			}
			_, err = get(m, dsv.ReadOptions{Version: 4})
			kind(t, "a version that is not", err, dsv.KindNotFound)
			f, err = get(m, dsv.ReadOptions{At: in1})
			value(t, "in the first", f, err, "one", 1)
			f, err = get(m, dsv.ReadOptions{At: in2})
			value(t, "in the second", f, err, "two", 2)
			f, err = get(m, dsv.ReadOptions{At: back})
			value(t, "after the undelete", f, err, "two", 2)
			h, err := m.Gateway.Secrets.History(ctx, m.Session(), path("K"), dsv.ReadOptions{})
			if err != nil || f.NotFinal || len(h.Versions[1].Intervals) != 2 || !f.ValidFrom.After(gone) || f.ValidTo.Before(back) {
				t.Errorf("after the undelete: %+v, %+v, %v", f, h, err)
			}
			_, err = get(m, dsv.ReadOptions{At: gone})
			kind(t, "while deleted", err, dsv.KindNotFound)
			_, err = get(m, dsv.ReadOptions{At: start.Add(-time.Hour)})
			kind(t, "before all", err, dsv.KindNotFound)
			f, err = get(m, dsv.ReadOptions{At: in3})
			value(t, "now", f, err, "three", 3)
			if f.NotFinal {
				t.Error("a barrier lies past that instant: it is final")
			}
			f, err = get(m, dsv.ReadOptions{At: time.Now().Add(time.Hour)})
			value(t, "in an hour", f, err, "three", 3)
			if !f.NotFinal {
				t.Error("the future was called final")
			}
			f, err = get(m, dsv.ReadOptions{At: time.Now().Add(time.Hour), MinPosition: &f.Position})
			value(t, "in an hour, from a position on", f, err, "three", 3)
			if !f.NotFinal {
				t.Error("the future was called final")
			}
			_, err = get(m, dsv.ReadOptions{At: in1, Version: 1})
			kind(t, "both", err, dsv.KindInvalid)
		}
		h, err := n.Gateway.Secrets.History(ctx, s, path("K"), dsv.ReadOptions{})
		if v := h.Versions; err != nil || len(v) != 3 || len(v[1].Intervals) != 2 || v[2].State != dsv.VersionCurrent || v[1].State != dsv.VersionPast {
			t.Errorf("%+v, %v", h, err)
		}
	})
}

// A destroyed version is gone for every strict read that begins afterwards, by
// number and by instant, also at a node that has not heard of it.
func TestDestroy(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, lagging := c.Nodes[0], c.Nodes[4]
		s := n.Session()
		put(t, n, "K", "one")
		time.Sleep(time.Second)
		in1 := time.Now()
		time.Sleep(time.Second)
		put(t, n, "K", "two")
		c.WaitSettled(time.Minute)
		for i := 2; i < 5; i++ { // three nodes know nothing yet
			c.DelayLog(i, 300*time.Millisecond)
		}
		c.Cut(0, 4) // and of those who do, the reader hears nothing
		c.Cut(1, 4)
		if _, err := send(n, dsv.OpDestroy, s, request{Path: path("K"), Versions: []uint64{1}}); err != nil {
			t.Fatal(err)
		}
		for _, q := range []dsv.ReadOptions{{At: in1}, {Version: 1}} {
			if f, err := get(lagging, q); err == nil {
				t.Errorf("%q after it was destroyed", f.Value.Reveal())
			} else {
				kind(t, "a destroyed version", err, dsv.KindGone)
			}
		}
		c.Heal(0, 4)
		c.Heal(1, 4)
		f, err := get(lagging, dsv.ReadOptions{})
		value(t, "latest", f, err, "two", 2)
		if _, err := send(n, dsv.OpDestroy, s, request{Path: path("K"), Versions: []uint64{1}}); err != nil {
			t.Errorf("again: %v", err)
		}
		_, err = send(n, dsv.OpDestroy, s, request{Path: path("K"), Versions: []uint64{3}})
		kind(t, "a version that is not", err, dsv.KindNotFound)
		if _, err := send(n, dsv.OpDestroy, s, request{Path: path("K"), All: true}); err != nil {
			t.Fatal(err)
		}
		_, err = get(lagging, dsv.ReadOptions{})
		kind(t, "latest", err, dsv.KindNotFound)
		_, err = send(n, dsv.OpUndelete, s, request{Path: path("K")})
		kind(t, "undelete", err, dsv.KindGone)
		if w := put(t, n, "K", "three"); w.Version != 3 {
			t.Errorf("version %d: numbers go on", w.Version)
		}
		for i := range c.Nodes {
			c.DelayLog(i, 0)
		}
		c.WaitSettled(time.Minute)
		c.WaitShards(path("K").NS, 1)
	})
}

func TestIfVersion(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		s := n.Session()
		put(t, n, "K", "one")
		w := write("K", "two")
		w.IfVersion = num(2)
		_, err := send(n, dsv.OpUpdate, s, w)
		kind(t, "a version that is not", err, dsv.KindPrecondition)
		w = write("K", "one") // the value that is current
		w.IfVersion = num(2)
		_, err = send(n, dsv.OpUpdate, s, w)
		kind(t, "preconditions come before unchanged", err, dsv.KindPrecondition)
		w.IfVersion = num(0)
		_, err = send(n, dsv.OpPut, s, w)
		kind(t, "only if there is none", err, dsv.KindPrecondition)
		w.IfVersion = num(1)
		if out, err := send(n, dsv.OpUpdate, s, w); err != nil || !out.Unchanged || out.Version != 1 {
			t.Errorf("%+v, %v", out, err)
		}
		w = write("K", "two")
		w.IfVersion = num(1)
		if out, err := send(n, dsv.OpUpdate, s, w); err != nil || out.Version != 2 {
			t.Errorf("%+v, %v", out, err)
		}
		_, err = send(n, dsv.OpDelete, s, request{Path: path("K"), IfVersion: num(1)})
		kind(t, "delete of another version", err, dsv.KindPrecondition)
		// A counter by compare and set from every node: no increment is lost.
		put(t, n, "COUNT", "0")
		var wg sync.WaitGroup
		for i, m := range c.Nodes {
			wg.Go(func() {
				for done := 0; done < 5; {
					f, err := get(m, dsv.ReadOptions{}, path("COUNT"))
					if err != nil {
						t.Errorf("%d: %v", i, err)
						return
					}
					var k int
					_, _ = fmt.Sscan(string(f.Value.Reveal()), &k)
					w := write("COUNT", fmt.Sprint(k+1))
					w.IfVersion = num(f.Version)
					switch _, err := send(m, dsv.OpUpdate, m.Session(), w); {
					case err == nil:
						done++
					case dsv.KindOf(err) != dsv.KindPrecondition:
						t.Errorf("%d: %v", i, err)
						return
					}
				}
			})
		}
		wg.Wait()
		f, err := get(n, dsv.ReadOptions{}, path("COUNT"))
		value(t, "the counter", f, err, "25", 26)
	})
}

// A broker stamps records a minute ahead for a moment. What is written afterwards is dated behind
// them, so that for a minute an instant like now has the version before: no such answer is called
// final, and status warns. It is no alarm: nobody can end it, and many tasks wait for HEALTHY.
func TestLogClockAhead(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "old")
		time.Sleep(time.Second)
		c.Broker.AdvanceClock(time.Minute)
		put(t, c.Nodes[0], "OTHER", "v")
		c.Broker.AdvanceClock(-time.Minute)
		put(t, c.Nodes[0], "K", "new")
		c.WaitSettled(time.Minute)
		check := func(when string, wrong bool) {
			t.Helper()
			n := c.Nodes[0]
			f, err := get(n, dsv.ReadOptions{At: time.Now().Add(-time.Millisecond)})
			c.Must(err)
			st, err := n.Gateway.Cluster.Status(ctx, n.Session())
			c.Must(err)
			if f.NotFinal != wrong || len(st.Warnings) > 0 != wrong || len(st.Alarms) > 0 {
				t.Errorf("%s: not final: %v, warnings: %q, alarms: %q", when, f.NotFinal, st.Warnings, st.Alarms)
			}
		}
		check("while the log's clock is ahead", true)
		time.Sleep(time.Minute)
		check("a minute later", false)
	})
}
