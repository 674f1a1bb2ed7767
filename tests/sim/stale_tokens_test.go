package sim

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/setup"
)

// Two nodes miss a change of tokens, and start without the log. A hostile third one keeps quiet: with their shards it would have three.
func TestTwoOthersTellOfARevocation(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		w.stopNode(3)
		w.stopNode(4)
		s, err := auth.Issue(auth.NewToken(), auth.Request{Name: "x", Prefixes: []string{"app"}, Verbs: []string{"read"}})
		w.must(err)
		w.administer(s)
		time.Sleep(time.Second)
		w.cutLog()
		for _, i := range []int{3, 4} {
			w.net.CutBoth(host(0), host(i))
			w.start(i)
		}
		time.Sleep(time.Minute)
		if w.nodes[3].replica().Judging() == nil || w.nodes[4].replica().Judging() == nil {
			w.t.Error("they go by tokens that may be revoked")
		}
		w.healLog()
		w.ready(3)
		w.ready(4)
	})
}

// A new disk takes the tokens as of the last rebuild, and loses the log before it has read on.
func TestANewDiskReadsTheTokensFirst(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		thief := auth.NewToken()
		s, err := auth.Issue(thief, auth.Request{Name: "x", Prefixes: []string{""}, Verbs: []string{"list"}})
		w.must(err)
		w.administer(s)
		w.must(w.rebuildLog(io.Discard, setup.Rebuilding{Close: true}))
		w.restartFor(20 * time.Second)
		w.administer(auth.Revocation(thief.ID))
		w.net.DelayBoth(host(4), brokerHost, 20*time.Millisecond)
		w.crash(4, true)
		w.start(4)
		for w.nodes[4].replica() == nil {
			time.Sleep(time.Millisecond)
		}
		w.cutLog()
		time.Sleep(time.Minute)
		if _, err := w.nodes[4].get().Coordinator().Authenticate(context.Background(), thief.Text()); err == nil {
			w.t.Error("it takes a revoked token")
		}
		w.healLog()
		w.ready(4)
	})
}
