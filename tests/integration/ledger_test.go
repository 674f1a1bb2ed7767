package integration

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/ledger"
	"github.com/dsvault/dsv/tests/kit/long"
)

// expectKnownAnswer fails the test if err is one that no request may get.
func expectKnownAnswer(t *testing.T, err error) {
	if ledger.ResultOf(err) == ledger.Unexpected || err != nil && dsv.KindOf(err) == dsv.KindDiskFull {
		t.Errorf("an answer that must not be: %d %s: %v", dsv.KindOf(err).Status(), dsv.CodeOf(err), err)
	}
}

// load lets n clients write to some keys of a namespace until ctx ends. A
// client keeps to one node; after a refusal it waits a little.
func (w *world) load(ctx context.Context, t *testing.T, l *ledger.Ledger, n int, ns string, keys int) (wait func()) {
	var wg sync.WaitGroup
	for c := range n {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(uint64(c), uint64(time.Now().UnixNano())))
			for i := 0; ctx.Err() == nil; i++ {
				p := pathOf(t, ns, fmt.Sprintf("KEY-%d", r.IntN(keys)))
				err := l.Write(t.Context(), w.at[c%w.Nodes()].Put, p, fmt.Sprintf("%s-%d-%d", ns, c, i)).Err
				if err == nil {
					continue
				}
				select {
				case <-ctx.Done():
				case <-time.After(40 * time.Millisecond):
				}
			}
		})
	}
	return wg.Wait
}

// check compares every node with the ledger. All must also tell the same histories.
func (w *world) check(t *testing.T, l *ledger.Ledger) {
	t.Helper()
	if _, err := ledger.Check(t.Context(), l, w.at, ledger.Options{Timeout: limit}); err != nil {
		t.Error(err)
	}
	compared := map[dsv.Path]bool{}
	for _, write := range l.Writes() {
		expectKnownAnswer(t, write.Err)
		if !compared[write.Path] {
			compared[write.Path] = true
			w.sameHistory(t, write.Path)
		}
	}
}

func nodeNo(i int) string { return fmt.Sprintf("node %d", i+1) }

// sameHistory reads the history of a secret on every node; all must tell the
// same.
func (w *world) sameHistory(t *testing.T, p dsv.Path) []dsv.Version {
	t.Helper()
	var first []dsv.Version
	for i, cl := range w.at {
		h, err := cl.History(t.Context(), p, nil)
		if dsv.KindOf(err) == dsv.KindNotFound && err != nil {
			h.Versions, err = nil, nil
		}
		if err != nil {
			t.Fatalf("history of %s on %s: %v", p, nodeNo(i), err)
		}
		if i == 0 {
			first = h.Versions
		} else if d := cmp.Diff(first, h.Versions); d != "" {
			t.Errorf("the history of %s differs between node 1 and %s:\n%s", p, nodeNo(i), d)
		}
	}
	for i, v := range first {
		if v.Version != uint64(i+1) {
			t.Errorf("%s: version %d is in place %d of the history", p, v.Version, i+1)
		}
	}
	return first
}

// values reads every version of a secret on every node. All must tell the same.
func (w *world) values(t *testing.T, p dsv.Path) map[uint64]string {
	t.Helper()
	history := w.sameHistory(t, p)
	out := make(map[uint64]string, len(history))
	var mu sync.Mutex
	var wg sync.WaitGroup
	for i, cl := range w.at {
		wg.Go(func() {
			for _, v := range history {
				var f dsv.Found
				err := cluster.Retry(t.Context(), limit, func() (err error) {
					f, err = cl.Get(t.Context(), p, &dsv.ReadOptions{Version: v.Version})
					return err
				})
				if err != nil {
					t.Errorf("%s, version %d, on %s: %v", p, v.Version, nodeNo(i), err)
					continue
				}
				mu.Lock()
				if old, ok := out[v.Version]; ok && old != text(f) {
					t.Errorf("%s: version %d is %q on one node and %q on %s", p, v.Version, old, text(f), nodeNo(i))
				}
				out[v.Version] = text(f)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return out
}

// firstVersionOnly is a node whose plain reads are stale.
type firstVersionOnly struct{ *client.Client }

func (n firstVersionOnly) Get(ctx context.Context, p dsv.Path, _ *dsv.ReadOptions) (dsv.Found, error) {
	return n.Client.Get(ctx, p, &dsv.ReadOptions{Version: 1})
}

// TestLedgerCatchesFaults brings about each fault on real nodes, behind the ledger's back.
func TestLedgerCatchesFaults(t *testing.T) {
	long.Slow(t)
	embeddedOnly(t)
	w := shared(t).patient(t)
	ctx := t.Context()
	cl := w.at[0]
	putAndRefuse := func(ctx context.Context, p dsv.Path, value dsv.Secret, o *client.WriteOptions) (dsv.Written, error) {
		if _, err := cl.Put(ctx, p, value, o); err != nil {
			t.Error(err)
		}
		return dsv.Written{}, dsv.E(dsv.KindUnavailable, dsv.CodeLogUnavailable, "refused")
	}
	for want, fault := range map[error]func(*ledger.Ledger, dsv.Path){
		ledger.ErrLost: func(_ *ledger.Ledger, p dsv.Path) {
			if _, err := cl.DestroyAll(ctx, p, nil); err != nil {
				t.Error(err)
			}
		},
		ledger.ErrStale:      func(l *ledger.Ledger, p dsv.Path) { _ = l.Read(ctx, firstVersionOnly{cl}, p) },
		ledger.ErrTookEffect: func(l *ledger.Ledger, p dsv.Path) { l.Write(ctx, putAndRefuse, p, "refused") },
	} {
		var l ledger.Ledger
		p := pathOf(t, "ledger", fmt.Sprint("KEY-", rand.Uint64()))
		w.putUntilDone(t, &l, 0, p)
		w.putUntilDone(t, &l, 1, p)
		w.check(t, &l)
		fault(&l, p)
		if _, err := ledger.Check(ctx, &l, w.at, ledger.Options{Timeout: limit}); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
