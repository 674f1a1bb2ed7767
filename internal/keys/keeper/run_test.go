package keeper

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/long"
)

func TestEmptyKeeperIsRefilledWithTheSameBytes(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		check, _, shares := w.bootstrapping()
		c := w.client("n1")
		w.obtain(c, w.old(check))
		w.run(c)
		synctest.Wait()
		for round := range 30 { // it never stops
			i := round % 3
			w.restart(i)
			start := time.Now()
			for w.k[i].share("n1") == nil && time.Since(start) < time.Minute {
				time.Sleep(time.Millisecond)
			}
			if !bytes.Equal(w.k[i].share("n1"), shares[i]) {
				t.Fatalf("round %d: not the same bytes", round)
			}
			if d := time.Since(start); d > DefaultPollInterval {
				t.Errorf("round %d: refilled after %v", round, d)
			}
		}
		time.Sleep(time.Minute)
		if margin(c) != 1 {
			t.Errorf("margin %d: %+v", margin(c), c.Status())
		}
	})
}

func TestLostKeeperIsToldAndRefilledWhenItReturns(t *testing.T) {
	long.Only(t)
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		check, _, shares := w.bootstrapping()
		w.k[1].stop()
		c := w.client("n1")
		w.obtain(c, w.old(check))
		w.run(c)
		time.Sleep(time.Hour)
		wantProblem(t, c, "k2", "does not answer: connection refused")
		wantProblem(t, c, "k1", "")
		if margin(c) != 0 {
			t.Errorf("margin %d", margin(c))
		}
		w.k[1] = w.start(t, "k2")
		time.Sleep(DefaultPollInterval + time.Second)
		// The node never saw this share: it made it again from the other two.
		if !bytes.Equal(w.k[1].share("n1"), shares[1]) {
			t.Error("not the same bytes")
		}
		wantProblem(t, c, "k2", "")
		if margin(c) != 1 || c.Status()[1].LastSeen.IsZero() || !c.Status()[1].Holds || c.Status()[1].Generation != 1 {
			t.Errorf("margin %d: %+v", margin(c), c.Status())
		}
		w.k[1].stop()
		time.Sleep(time.Minute)
		if s := c.Status()[1]; s.Holds || s.Reachable || s.LastSeen.IsZero() {
			t.Errorf("a dead keeper: %+v", s)
		}
	})
}

// A keeper that was given the highest generation while the node was off takes the node's
// share all the same.
func TestTheHighestGenerationIsNotTheLast(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		check, _, _ := w.bootstrapping()
		w.k[0].plant(t, "n1", 1<<64-1, []byte("x"))
		c := w.client("n1")
		w.obtain(c, w.old(check))
		w.run(c)
		time.Sleep(time.Minute)
		if margin(c) != 1 {
			t.Errorf("margin %d: %+v", margin(c), c.Status())
		}
	})
}

// Keepers may trade shares and be listed in any order.
func TestOrderMeansNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		check, key, shares := w.bootstrapping()
		for i, k := range w.k {
			k.plant(t, "n1", 1, shares[(i+1)%3])
		}
		c := w.client("n1")
		root, _ := w.obtain(c, w.old(check))
		if !root.Derive("test").Equal(key) {
			t.Fatal("another key")
		}
		w.run(c)
		time.Sleep(time.Minute)
		if margin(c) != 1 {
			t.Errorf("margin %d: %+v", margin(c), c.Status())
		}
		if !bytes.Equal(w.k[0].share("n1"), shares[0]) || len(c.Alarms()) > 0 {
			t.Errorf("a keeper has the share of another one: %+v", c.Status())
		}
	})
}

// A keeper was replaced and another one is away: the new one must not be given
// the share of the one that is away.
func TestNewKeeperGetsAShareOfItsOwn(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		check, _, shares := w.bootstrapping()
		w.k[0].stop()
		w.k[2].stop()
		w.k[2] = w.start(t, "k3")
		w.k[2].plant(t, "n1", 1, shares[2])
		c, err := NewClient(ClientConfig{Cluster: "c1", Node: "n1", Threshold: 2, Dial: w.dial, Insecure: true,
			Keepers: []dsv.KeeperAddress{at("k0", "k0"), at("k2", "k2"), at("k3", "k3")}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		w.obtain(c, w.old(check))
		w.k[1].stop()
		stop := w.run(c)
		k0 := w.start(t, "k0")
		time.Sleep(time.Minute)
		w.k[1] = w.start(t, "k2")
		w.k[1].plant(t, "n1", 1, shares[1])
		time.Sleep(time.Minute)
		stop()
		for i, s := range c.Status()[:3] {
			if !s.Holds || s.Problem != "" {
				t.Errorf("keeper %d: %+v", i, s)
			}
		}
		if b := k0.share("n1"); bytes.Equal(b, shares[0]) || bytes.Equal(b, shares[1]) || bytes.Equal(b, shares[2]) {
			t.Error("k0 was given the share of another keeper")
		}
	})
}

// Keepers with the usual names have different share indexes.
func TestShareIndexes(t *testing.T) {
	for _, form := range []string{"k%d", "keeper%d", "keeper-%d", "kp%02d", "dsv-keeper-%d", "keeper-%c"} {
		seen := map[byte]bool{0: true}
		for i := range MaxKeepers + 1 {
			if strings.HasSuffix(form, "c") {
				i += 'a'
			}
			x := ShareIndex(dsv.NodeID(fmt.Sprintf(form, i)))
			if seen[x] {
				t.Errorf("%s: %d has the place of another one", form, i)
			}
			seen[x] = true
		}
	}
}

// A keeper that accepts connections but never answers properly must not keep a node from the others, and is named.
func TestBadKeepersAreBoundedAndNamed(t *testing.T) {
	for name, serve := range map[string]func(l *memListener){
		"hang": func(l *memListener) { l.raw("", 0) },
		"drip": func(l *memListener) {
			l.raw("HTTP/1.1 200 OK\r\nDsv-Generation: 1\r\nContent-Length: 400\r\n\r\n"+strings.Repeat("x", 400), 500*time.Millisecond)
		},
		"close":     func(l *memListener) { l.raw("", -1) },
		"not HTTP":  func(l *memListener) { l.raw("220 smtp ready\r\n", 0) },
		"no keeper": func(l *memListener) { l.raw("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok", 0) },
		"redirect": func(l *memListener) {
			l.raw("HTTP/1.1 302 Found\r\nLocation: http://k2/v1/share\r\nContent-Length: 0\r\n\r\n", 0)
		},
		"endless": func(l *memListener) {
			l.raw("HTTP/1.1 200 OK\r\nDsv-Generation: 1\r\nDsv-Incarnation: 000102030405060708090a0b0c0d0e0f\r\n\r\n"+strings.Repeat("x", 1<<20), 0)
		},
		"refuse": func(l *memListener) { _ = l.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				w := newWorld(t)
				check, key, _ := w.bootstrapping()
				w.k[0].stop()
				w.bad("k1", serve)
				c := w.client("n1")
				start := time.Now()
				root, _ := w.obtain(c, w.old(check))
				if d := time.Since(start); d > time.Second || !root.Derive("test").Equal(key) {
					t.Errorf("took %v", d)
				}
				stop := w.run(c)
				time.Sleep(3 * attemptTimeout)
				if problem(c, "k1") == "" || margin(c) != 0 {
					t.Errorf("margin %d: %+v", margin(c), c.Status())
				}
				wantProblem(t, c, "k2", "")
				stop()
				// A new node waits, and says for whom.
				n2 := w.client("n2")
				w.sealed(n2, ObtainOptions{NewDirectory: true}, 20*time.Second)
				if !strings.Contains(n2.Reason(), "keeper k1 ") {
					t.Error(n2.Reason())
				}
			})
		})
	}
}

// bad puts something else in a keeper's place, until the test ends.
func (w *world) bad(id dsv.NodeID, serve func(*memListener)) {
	l := w.listen(string(id))
	done := make(chan struct{})
	go func() {
		defer close(done)
		serve(l)
	}()
	w.t.Cleanup(func() {
		_ = l.Close()
		<-done
	})
}

// raw answers every connection with text, a byte every so often or all at
// once; every < 0 closes at once. It returns when the listener and every
// connection are closed.
func (l *memListener) raw(text string, every time.Duration) {
	var conns sync.WaitGroup
	defer conns.Wait()
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		conns.Go(func() {
			defer conn.Close()
			gone := make(chan struct{})
			conns.Go(func() {
				defer close(gone)
				_, _ = io.Copy(io.Discard, conn)
			})
			if every >= 0 {
				drip(conn, text, every, gone)
				<-gone
			}
		})
	}
}

func drip(conn net.Conn, text string, every time.Duration, gone chan struct{}) {
	step := len(text)
	if every > 0 {
		step = 1
	}
	for len(text) > 0 {
		if _, err := conn.Write([]byte(text[:step])); err != nil {
			return
		}
		text = text[step:]
		select {
		case <-time.After(every):
		case <-gone:
			return
		}
	}
}

// Obtain gives up at once when its context ends, whatever the keepers do.
func TestObtainEndsWithItsContext(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		for i := range w.k {
			w.k[i].stop()
			w.bad(w.k[i].id, func(l *memListener) { l.raw("", 0) })
		}
		start := time.Now()
		w.sealed(w.client("n1"), ObtainOptions{NewDirectory: true}, time.Second)
		if d := time.Since(start); d != time.Second {
			t.Errorf("took %v", d)
		}
		c := w.client("n1")
		w.sealed(c, ObtainOptions{}, 4*time.Second)
		for _, id := range []string{"k1", "k2", "k3"} {
			if !strings.Contains(c.Reason(), "keeper "+id+" does not answer: no answer within 3s") {
				t.Errorf("%s: %s", id, c.Reason())
			}
		}
	})
}

// Everything that was said or logged, in every encoding of every share.
func TestNoShareIsToldToAnyone(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t)
		check, key, shares := w.bootstrapping()
		w.k[2].plant(t, "n1", 1, shares[0])
		w.restart(1)
		c := w.client("n1")
		w.sealed(c, w.old(check), time.Minute)
		w.k[1].plant(t, "n1", 1, shares[1])
		root, _ := w.obtain(c, w.old(check))
		stop := w.run(c)
		time.Sleep(time.Minute)
		w.restart(0)
		time.Sleep(time.Minute)
		stop()
		text := w.logs.String() + fmt.Sprintf("%v %+v %#v %v %+v %#v %s", root, root, root, c.Status(), root.Check(), *c.split.mem, c.Reason())
		if !strings.Contains(text, "same share") || !strings.Contains(text, "was given its own") {
			t.Error("the test provokes nothing")
		}
		secrets := [][]byte{key.Reveal(), c.split.at(0)}
		for _, b := range shares {
			s, err := decodeShare(b)
			if err != nil {
				t.Fatal(err)
			}
			secrets = append(secrets, s.y)
		}
		for i, s := range secrets {
			for _, form := range []string{
				string(s), hex.EncodeToString(s), strings.ToUpper(hex.EncodeToString(s)), base64.StdEncoding.EncodeToString(s)[:40],
				base64.RawURLEncoding.EncodeToString(s)[:40], strings.Trim(fmt.Sprint(s), "[]"),
			} {
				if strings.Contains(text, form) {
					t.Errorf("secret %d is told", i)
				}
			}
		}
	})
}
