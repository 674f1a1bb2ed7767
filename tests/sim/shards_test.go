package sim

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Two nodes come back from a crash while the log takes no records, so their new stores cannot join. A node
// that lacks shards must not take that for a loss, and makes them when the log is back.
func TestHelpersThatHaveNotJoined(t *testing.T) {
	long.Only(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dir, io.Discard)
		defer w.close()
		w.stopNode(4)
		for i := range 10 {
			w.put(2, simPath(fmt.Sprint("K", i)), "v")
		}
		time.Sleep(time.Second)
		w.kill(true, w.nodes[0], w.nodes[1])
		w.start(4)
		w.ready(4)
		w.full.Store(true)
		w.start(0)
		w.start(1)
		time.Sleep(time.Minute)
		w.full.Store(false)
		time.Sleep(5 * time.Minute)
		if st := w.status(2); st.State != dsv.Healthy {
			t.Errorf("no disk was lost, and the cluster is %s: %q", st.State, st.Why)
		}
	})
}

// A node that hears neither the log nor the others does not know which shards it lacks. It must not count
// when another one is to be removed for good.
func TestANodeThatIsCutOffDoesNotCountAsInSync(t *testing.T) {
	long.Only(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := &world{options: options{quorum: dsv.Quorum{N: 5, K: 3, W: 4}, partitions: 2, tls: true}}
		w.build(t, dir, io.Discard)
		defer w.close()
		time.Sleep(5 * time.Second)
		w.net.CutBoth(host(4), brokerHost)
		for i := range 4 {
			w.net.CutBoth(host(4), host(i))
		}
		w.put(0, simPath("K1"), "v")
		time.Sleep(10 * time.Minute)
		w.crash(2, true)
		w.stopNode(1) // it has one of the three shards that are left
		var said strings.Builder
		err := w.changeMembers(t.Context(), &said, membership.Change{Old: "n2", New: w.newSlot(5).described(), Gone: true})
		if dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "fewer than the 3 shards") {
			t.Errorf("removed: %v; %v\n%s", w.nodes[0].replica().Partitions.Config().Removed, err, &said)
		}
	})
}

func (w *world) status(i int) dsv.Status {
	c, s, _ := w.session(i)
	st, err := c.Cluster.Status(context.Background(), s)
	w.must(err)
	return st
}

// Gossip takes seconds to give a node up, and goes by what the node said last until then.
func TestANodeThatDiesAfterItsStartIsNotCalledSealed(t *testing.T) {
	withTLS(t, func(w *world) {
		w.stopNode(4)
		w.start(4)
		w.ready(4)
		time.Sleep(time.Millisecond)
		w.kill(true, w.nodes[4])
		if w.hasFinding(0, health.MemberSealed.ID()) || !w.hasFinding(0, health.MemberDown.ID()) {
			w.t.Errorf("status says %q", w.status(0).Why)
		}
	})
}
