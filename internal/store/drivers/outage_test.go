package drivers_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/sealed"
	"github.com/dsvault/dsv/tests/kit/long"
)

// underLoad runs a fault while writers count up two rows. Each acknowledged commit must count once in both, and no
// other may count.
func underLoad(t *testing.T, st *sealed.Store, fault func()) {
	increment := func(tx store.Txn) error {
		value, err := store.Value(tx, []byte("a"))
		n, _ := strconv.Atoi(string(value))
		next := fmt.Append(nil, n+1)
		return errors.Join(err, tx.Put([]byte("a"), next), tx.Put([]byte("b"), next))
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var acknowledged atomic.Int64
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for ctx.Err() == nil && st.Err() == nil {
				if store.Transact(ctx, st, store.ReadWrite, store.Txn.Commit, increment) == nil {
					acknowledged.Add(1)
				}
			}
		})
	}
	progress := func() {
		until := acknowledged.Load() + 20
		await(t, nil, func() error {
			must(t, st.Err())
			if acknowledged.Load() < until {
				return errors.New("the writers do not go on")
			}
			return st.Unreachable()
		})
	}
	progress()
	fault()
	progress()
	stop()
	wg.Wait()
	await(t, nil, func() error {
		want := fmt.Sprint(acknowledged.Load())
		return errors.Join(has(st, "a", want), has(st, "b", want))
	})
}

func testKilled(t *testing.T, at *site) {
	st := at.open(t)
	for range long.Choose(1, 5) {
		underLoad(t, newSite(t, at.server).open(t), func() {
			at.server.Kill()
			wantErr(t, has(st, "k", ""), store.ErrUnreachable)
			must(t, at.server.Resume(t.Context()))
		})
	}
}

// Each member is killed in turn, so the leader is among them.
func testOneMemberKilled(t *testing.T, at *site) {
	if len(at.client.Addresses) == 1 || !long.Enabled() {
		t.Skip("this is for a server of several members, in the long form")
	}
	for i := range at.client.Addresses {
		underLoad(t, newSite(t, at.server).open(t), func() { at.server.KillMember(i) })
		must(t, put(at.open(t), "k", "a node also starts without the member"))
		must(t, at.server.Resume(t.Context()))
	}
}

// In the long form the old connections stay dead, and neither side is told.
func testCutOff(t *testing.T, at *site) {
	network := &relay{}
	at.client.Addresses = network.before(t, at.client.Addresses)
	st := at.open(t)
	w, err := st.Watch(t.Context(), []byte("unwritten"))
	must(t, err)
	underLoad(t, st, func() {
		network.cut()
		await(t, store.ErrUnreachable, st.Unreachable)
		wantErr(t, has(st, "a", ""), store.ErrUnreachable)
		if silence := w.Staleness(); silence < 3*time.Second {
			t.Errorf("the watcher has heard of the database %v ago", silence)
		}
		network.heal(long.Enabled())
	})
}
