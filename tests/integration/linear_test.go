package integration

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/kit/history"
	"github.com/dsvault/dsv/tests/kit/long"
)

// TestLinearizable: 32 clients ask all nodes at random for everything on 50
// keys. No answer may contradict the others: there must be one order in which
// all of them are right. A lost or doubled write, a version told twice, a read
// of an older value than somebody already saw: each makes the check fail.
func TestLinearizable(t *testing.T) {
	long.Slow(t)
	w := shared(t)
	paths := make([]dsv.Path, 50)
	for i := range paths {
		paths[i] = pathOf(t, fmt.Sprintf("linear/%d", i%12), fmt.Sprintf("KEY-%d", i))
	}
	h := history.New()
	began := time.Now()
	for asked := 0; asked < *opsFlag && !t.Failed(); { // a long run is judged on the way, each time from its beginning
		n := min(*opsFlag-asked, 20_000)
		w.mixed(t, h, paths, asked, n)
		asked += n
		took := time.Since(began)
		checking := time.Now()
		if err := h.Check(5 * time.Minute); err != nil {
			t.Error(err)
		}
		t.Logf("%d operations counted after %v, %.0f/s; %d of unknown outcome; checked in %v", h.Len(), took.Round(time.Millisecond),
			float64(h.Len())/took.Seconds(), h.Count(history.Unknown), time.Since(checking).Round(time.Millisecond))
	}
	if n := h.Len(); n < *opsFlag*98/100 {
		t.Errorf("only %d of %d operations had an answer that says something", n, *opsFlag)
	}
	for _, p := range paths {
		w.sameHistory(t, p)
	}
}

// mixed lets 32 clients do n operations, the first of them number from.
func (w *world) mixed(t *testing.T, h *history.Recorder, paths []dsv.Path, from, n int) {
	const clients = 32
	var wg sync.WaitGroup
	for c := range clients {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), uint64(c)))
			for i := from + c; i < from+n; i += clients {
				p := paths[r.IntN(len(paths))]
				in := history.Random(r, p.String())
				in.Value = fmt.Sprintf("v-%d-%d", c, i)
				at := r.IntN(w.Nodes())
				h.Do(c, in, func() history.Output { return ask(t, w.at[at], p, in) })
			}
		})
	}
	wg.Wait()
}

// ask does one operation and tells what came of it.
func ask(t *testing.T, cl *client.Client, p dsv.Path, in history.Input) history.Output {
	out, err := history.Execute(t.Context(), cl, p, in)
	expectKnownAnswer(t, err)
	return out
}
