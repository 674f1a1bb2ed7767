package setup

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/rescue"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/core"
)

// reportsOf are the answers of all nodes to the tool.
func reportsOf(c *core.Cluster) (out []*reported) {
	for _, n := range c.Nodes {
		s := rescue.Source{Store: n.Store, ClusterID: c.Config().ClusterID, Partitions: 1, Damaged: n.Rep.Damaged, Follows: func() bool { return !n.Rep.Lost() }}
		r, err := s.Report()
		out = append(out, &reported{Node: rescue.Node{ID: n.ID}, Report: r, err: err})
	}
	return out
}

func eachPiece(n *core.Node, each func(*metapb.State) error) {
	n.View(func(tx store.Txn) error {
		sums, err := replica.StateSums(tx, 0, replica.GoOn)
		if err != nil {
			return err
		}
		return replica.EachOfState(tx, 0, sums, each)
	})
}

// closeCore closes the log, and returns the tool and what it says.
func closeCore(c *core.Cluster) (*run, *strings.Builder) {
	configs, _, err := closedChain(reportsOf(c), c.Config().ClusterID, c.Operator)
	c.Must(err)
	for _, p := range []dsv.Partition{0, commitlog.Control} {
		c.Append(p, &metapb.Record{Body: &metapb.Record_Config{Config: configs[len(configs)-1]}})
	}
	time.Sleep(20 * time.Second)
	out := new(strings.Builder)
	r := &run{out: out, t: Topology{Nodes: make([]Node, 5), Log: node.LogConfig{Partitions: 1}, Quorum: node.QuorumConfig{N: 5, K: 3, W: 4}}}
	r.t.Cluster.ID = c.Config().ClusterID
	return r, out
}

// Two nodes apply a write, and Kafka loses it before the three others read it.
func TestRebuildNamesWhatTheLogLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true})
		k := core.Path("app", "K")
		_, err := c.Nodes[0].Put(k, "old")
		c.Must(err)
		_, err = c.Nodes[0].Put(core.Path("app", "SAFE"), "v")
		c.Must(err)
		time.Sleep(time.Second)
		for i := 2; i < 5; i++ {
			c.CutLog(i)
		}
		c.CutShort(func() {
			c.Eventually(time.Minute, func() error { _, err := c.Nodes[0].Put(k, "acknowledged"); return err })
			time.Sleep(time.Second)
		})
		time.Sleep(10 * time.Second)
		for i := 2; i < 5; i++ {
			c.ResetLog(i)
			c.HealLog(i)
		}
		time.Sleep(time.Minute)
		r, out := closeCore(c)
		places, _, _, err := r.states(reportsOf(c), false)
		c.Must(err)
		if text := out.String(); strings.Contains(text, "nothing is lost") || !strings.Contains(text, "may be lost") || len(aside(reportsOf(c), 0, places[0])) == 0 {
			t.Errorf("it says:\n%s", out)
		}
		var diff meta.Diff
		eachPiece(c.Nodes[4], diff.Base)
		eachPiece(c.Nodes[0], diff.Other)
		if got := diff.Paths(); len(got) != 1 || got[0] != k.String() {
			t.Errorf("it names %q", got)
		}
	})
}

// A CONFIG counts in the partitions while the nodes read the control topic no more. The log can still be made anew.
func TestConfigBesideDamagedControl(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true})
		time.Sleep(time.Second)
		c.CutShort(func() {
			time.Sleep(5 * time.Second)
			c.Grant("x", auth.Read, "")
			time.Sleep(10 * time.Second)
		})
		time.Sleep(30 * time.Second)
		if c.Nodes[0].Rep.Sound() == nil {
			t.Fatal("the control topic is not damaged")
		}
		c.Enforce(c.Config().Add("n6", make([]byte, 32)), commitlog.Control, 0)
		time.Sleep(5 * time.Second)
		r, _ := closeCore(c)
		if _, _, _, err := r.states(reportsOf(c), true); err != nil {
			t.Errorf("rebuild --close --newest: %v", err)
		}
		configs, now, _ := closedChain(reportsOf(c), r.t.Cluster.ID, c.Operator)
		eachPiece(c.Nodes[0], func(p *metapb.State) error {
			_, err := replica.JudgeState(0, p, configs, now)
			return err
		})
	})
}
