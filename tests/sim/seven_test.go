package sim

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Three of seven nodes have a revocation when the log is lost. The other four lack it, or say so.
func TestFourOldStatesDoNotOutvoteThreeNewOnes(t *testing.T) {
	long.Only(t)
	withQuorum(t, dsv.Quorum{N: 7, K: 3, W: 5}, 1, func(w *world) {
		w.put(0, simPath("DB"), "secret")
		token := auth.NewToken()
		made, err := auth.Issue(token, auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: []string{"read"}})
		w.must(err)
		w.administer(made)
		time.Sleep(3 * time.Second)
		for i := 3; i < 7; i++ {
			w.net.CutBoth(host(i), brokerHost)
			w.net.CutBoth(host(i), host(2)) // Two voters are too few for a pull.
		}
		w.administer(auth.Revocation(token.ID))
		time.Sleep(time.Second)
		w.must(w.broker.Fake().DeleteTopic("sim.log"))
		w.must(w.broker.Fake().DeleteTopic("sim.control"))
		for i := range w.nodes {
			w.net.Reset(host(i), brokerHost)
		}
		w.healLog()
		w.restartFor(30 * time.Second)
		for i := 3; i < 7; i++ {
			w.net.HealBoth(host(i), host(2))
		}
		if w.rebuildLog(io.Discard, rebuild.Options{Newest: true}) == nil {
			w.t.Fatal("the older state was taken on nobody's word")
		}
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Trust: []string{"n1"}}))
		w.restartFor(20 * time.Second)
		w.put(6, simPath("DB"), "later")
		if _, err := w.nodes[6].get().Gateway().Auth.Authenticate(context.Background(), token.Text()); err == nil {
			w.t.Error("the revoked token counts")
		}
	})
}
