package login_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/login"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/issuer"
	"github.com/dsvault/dsv/tests/kit/long"
)

func TestRevocationCoversATokenAndItsChildren(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		pass, sibling := w.login(0).Token, w.login(0).Token
		first, second := w.child(pass, 0).Token, w.child(pass, 0).Token
		grandchild := w.child(first, 0).Token
		w.works(grandchild)
		w.Must(w.revoke(first))
		w.wantRefused(first, dsv.KindUnauthenticated)
		w.wantRefused(grandchild, dsv.KindUnauthenticated)
		w.works(second)

		w.Must(w.revoke(pass))
		for i := range w.Nodes {
			w.restart(i, (*core.Node).Stop)
		}
		w.wantRefused(pass, dsv.KindUnauthenticated)
		w.wantRefused(second, dsv.KindUnauthenticated)
		w.works(sibling)

		respelled := w.signer(pass)
		respelled.Chain = auth.NewChain(auth.Chain{Pass: respelled.Chain.Pass, Endorsements: respelled.Chain.Endorsements[1:]})
		w.wantKind(w.queryHolder(0, respelled), dsv.KindUnauthenticated)
	})
}

func TestNodesFetchTheNotesThatTheyMissed(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		pass := w.login(0).Token
		w.Nodes[3].Stop()
		w.Nodes[4].Wipe()
		children := long.Choose(peer.MaxNotes, peer.MaxAccessors)
		for range children {
			w.Must(w.revoke(w.child(w.Token, 0).Token))
		}
		w.Must(w.revoke(pass))
		w.restart(3, (*core.Node).Stop)
		w.restart(4, (*core.Node).Stop)
		w.ExchangeInfo(2)
		w.wantRefused(pass, dsv.KindUnauthenticated)
		for _, n := range w.Nodes {
			if notes := n.Logins.Stats().Notes; notes != children+1 {
				t.Errorf("%s has %d notes", n.ID, notes)
			}
		}
	})
}

func TestARevocationThatReachesTooFewSaysSo(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		pass := w.login(0).Token
		for i := 2; i < 5; i++ {
			w.Cut(0, i)
		}
		time.Sleep(5 * time.Second)
		w.wantKind(w.revoke(pass), dsv.KindUnknownOutcome)
		for i := 2; i < 5; i++ {
			w.Heal(0, i)
		}
		w.ExchangeInfo(6)
		w.wantRefused(pass, dsv.KindUnauthenticated)
	})
}

// Each login has a name of its own and is used at once. Every hundredth is revoked.
func TestExpiredLoginsLeaveNothing(t *testing.T) {
	long.Slow(t)
	withWorld(t, func(t *testing.T, w *world) {
		w.issuer.SetKeys(issuer.NewKey("ES256"))
		type footprint struct{ rows, records, heap int64 }
		after := func(logins int) footprint {
			for i := range logins {
				l, err := w.tryAs(i%5, "", "", w.issuer.Sign(job.With(issuer.Claims{"sub": fmt.Sprint("repo:acme/", i)})))
				w.Must(err)
				w.Must(w.read(w.Nodes[i%5], l.Token))
				if i%100 == 0 {
					w.Must(w.revoke(l.Token))
				}
				time.Sleep(5 * time.Millisecond)
			}
			if held := w.Nodes[0].Logins.Stats(); held.Verified == 0 || held.Notes == 0 {
				t.Errorf("before the end: %+v", held)
			}
			time.Sleep(ttl + 80*time.Second)
			for _, n := range w.Nodes {
				if held := n.Logins.Stats(); held != (login.Stats{}) {
					t.Errorf("%s still holds %+v", n.ID, held)
				}
			}
			var memory runtime.MemStats
			runtime.GC()
			runtime.GC()
			runtime.ReadMemStats(&memory)
			rep := w.Nodes[0].Rep
			return footprint{int64(w.rows("")), rep.Partitions.Applied(0) + rep.Partitions.Applied(1) + rep.Partitions.Applied(commitlog.Control), int64(memory.HeapAlloc)}
		}
		logins := long.Choose(100, 100_000)
		before, now := after(5), after(logins)
		t.Logf("five nodes before and after %d logins: %+v, %+v", logins, before, now)
		const emptyTables = 12 << 20 // The hash tables of the bounded caches keep their size.
		if now.rows != before.rows || now.records != before.records || now.heap > before.heap+emptyTables {
			t.Error("something has grown")
		}
	})
}

// Otherwise may-stop would let the next disk go, which may have the last copy of a note.
func TestANodeIsNotInSyncWithoutTheNotes(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		child := w.child(w.Token, 0).Token
		w.Nodes[4].Stop()
		w.Must(w.revoke(child))
		w.restart(4, (*core.Node).Stop)
		fresh := w.Nodes[4]
		inSync := func() bool {
			info, err := w.Nodes[0].Peers.Info(t.Context(), fresh.ID)
			w.Must(err)
			return info.GetInSync()
		}
		w.Cut(4, 1)
		fresh.Logins.OnNewestNote(w.Nodes[1].ID, w.Nodes[1].Logins.NewestNote())
		if !fresh.Rep.Freshness.InSync() || inSync() {
			t.Errorf("it has all shards: %v; and counts as whole, though it could not fetch notes: %v", fresh.Rep.Freshness.InSync(), inSync())
		}
		w.Heal(4, 1)
		w.ExchangeInfo(12)
		if !inSync() {
			t.Error("it stays incomplete")
		}
		w.wantRefused(child, dsv.KindUnauthenticated)
	})
}
