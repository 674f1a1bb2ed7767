package rebuild

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/core"
)

// n1 acknowledges a write; Kafka spoils it before the others read it. n1 is outvoted.
func TestWhatAnOutvotedNodeHasIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true})
		k := core.Path("app", "K")
		_, err := c.Nodes[0].Put(k, "old")
		c.Must(err)
		time.Sleep(time.Second)
		for i := 1; i < 5; i++ {
			c.CutLog(i)
			c.ResetLog(i)
		}
		w, err := c.Nodes[0].Put(k, "acknowledged")
		c.Must(err)
		c.CorruptLogRecord("test.log", w.Position.Offset)
		for i := 1; i < 5; i++ {
			c.HealLog(i)
		}
		time.Sleep(40 * time.Second)
		c.ExchangeInfo(3)
		r, out := closeCore(c)
		_, from, _, err := r.chooseSnapshots(t.Context(), reportsOf(c), false)
		if err != nil || ids(from[0]) != "n2, n3, n4, n5" || !strings.Contains(out.String(), "may be lost: a change of app:K") {
			t.Errorf("%v, says:\n%s", err, out)
		}
	})
}

// After a fork of the log, one liar can have all others outvoted. Its snapshot must not be the only one that is left.
func TestTheLastNodeThatIsNotOutvotedDoesNotDecide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true})
		c.CutLog(4)
		c.ResetLog(4)
		_, err := c.Nodes[0].Put(core.Path("app", "K"), "acknowledged")
		c.Must(err)
		time.Sleep(time.Second)
		r, out := closeCore(c)
		var nodes []*reported
		for i, n := range c.Nodes {
			s := recovery.Source{Store: n.Store, ClusterID: c.Config().ClusterID, Partitions: 1, Replica: core.FakeReplica{Store: n.Store, NotInSync: true, Stops: core.OutvotedIf(func(dsv.Partition) bool { return i < 4 })}, Host: core.Follows(false)}
			report, err := s.Report()
			nodes = append(nodes, &reported{Client: recovery.Client{ID: n.ID}, Report: report, err: err, source: &s})
		}
		if _, from, _, err := r.chooseSnapshots(t.Context(), nodes, true); err != nil || ids(from[0]) != "n1, n2, n3, n4" {
			t.Errorf("%v, says:\n%s", err, out)
		}
		r.trust = []string{"n5"} // the others may be outvoted rightly
		if _, from, _, err := r.chooseSnapshots(t.Context(), nodes, true); err != nil || ids(from[0]) != "n5" {
			t.Errorf("with --trust n5: %v, says:\n%s", err, out)
		}
	})
}
