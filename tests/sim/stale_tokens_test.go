package sim

import (
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/auth"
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
