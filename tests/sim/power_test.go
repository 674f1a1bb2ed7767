package sim

import (
	"bytes"
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/history"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The power goes for all nodes at once, in the middle of writes, and comes back before the
// log does. No answer may be wrong then or later, and nothing acknowledged is lost.
func TestPowerCutOfEverything(t *testing.T) {
	long.Only(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		w := newWorld(t, dir, lockedWriter{new(sync.Mutex), &out})
		defer func() {
			w.close()
			if t.Failed() {
				t.Logf("seed %d; the nodes said:\n%s", *seed, tail(out.String(), 6000))
			}
		}()
		h, acked := history.New(), &ackedVersions{m: map[string]map[uint64]string{}}
		r := rand.New(rand.NewPCG(*seed, 5))
		var wg sync.WaitGroup
		for c := range clients {
			wg.Go(func() { w.client(c, *ops/clients, h, acked) })
		}
		for range 2 {
			time.Sleep(time.Duration(1000+r.IntN(2000)) * time.Millisecond)
			cutFirst := r.IntN(2) == 0
			if cutFirst {
				w.cutLog()
				time.Sleep(time.Duration(r.IntN(1500)) * time.Millisecond)
			}
			for _, i := range r.Perm(len(w.nodes)) {
				if r.IntN(4) == 0 {
					w.stopNode(i)
				} else {
					w.crash(i, false)
				}
			}
			if !cutFirst {
				w.cutLog()
			}
			for _, i := range r.Perm(len(w.nodes)) {
				w.start(i)
				time.Sleep(time.Duration(r.IntN(300)) * time.Millisecond)
			}
			for i := range w.nodes {
				w.ready(i)
			}
			time.Sleep(time.Duration(r.IntN(3000)) * time.Millisecond)
			acked.mu.Lock()
			for key, versions := range acked.m {
				for i := range w.nodes {
					c, s, ok := w.session(i)
					if !ok {
						t.Errorf("%s serves nobody without the log", w.nodes[i].id)
						continue
					}
					f, err := c.Secrets.Get(context.Background(), s, simPath(key), dsv.ReadOptions{Consistency: dsv.Local})
					if want, known := versions[f.Version]; err != nil && dsv.KindOf(err) != dsv.KindNotFound || known && want != string(f.Value.Reveal()) {
						t.Errorf("%s@%d on %s without the log: %q, %v; want %q", key, f.Version, w.nodes[i].id, f.Value.Reveal(), err, want)
					}
				}
			}
			acked.mu.Unlock()
			w.healLog()
			for i := range w.nodes {
				w.eventually(time.Minute, started(w.nodes[i].get().Replica()))
			}
		}
		wg.Wait()
		w.checkQuiet()
		if err := h.Check(time.Hour); err != nil {
			t.Error(err)
		}
		w.checkAcked(acked)
	})
}
