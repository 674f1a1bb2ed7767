package repair_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A new node takes the place of another one, while secrets are written. Then it counts like any other.
func TestANodeIsReplaced(t *testing.T) {
	long.Slow(t)
	t.Run("it waits for its place", func(t *testing.T) { replaced(t, false) })
	t.Run("it reads all of the log at once", func(t *testing.T) { replaced(t, true) })
}

func replaced(t *testing.T, late bool) {
	bubble(t, core.Options{Nodes: 6, NonMembers: 1, Partitions: 3, Repair: true}, func(t *testing.T, c *core.Cluster) {
		var written []dsv.Path
		write := func(n int) {
			t.Helper()
			for range n {
				p := core.Path(fmt.Sprintf("app/%d", len(written)%7), fmt.Sprintf("K%d", len(written)))
				_, err := c.Nodes[len(written)%3+2].Put(p, p.String())
				c.Must(err)
				written = append(written, p)
			}
		}
		write(50)
		old, fresh := c.Nodes[1], c.Nodes[5]
		if !late {
			fresh.Start()
			time.Sleep(time.Second)
			if err := fresh.Rep.Health.Check(health.DelaysStart); err == nil || !strings.Contains(err.Error(), "dsvctl member") {
				t.Errorf("a stranger is ready: %v", err)
			}
		}
		next, learners, err := c.ConfigWithMember(fresh).AssignLearners(old.ID, fresh.ID)
		if c.Must(err); learners[fresh.ID] != 3 {
			t.Fatalf("learners %v", learners)
		}
		c.ActivateConfig(next, commitlog.Control) // the tool ends here
		write(50)
		if late {
			time.Sleep(10 * time.Second) // until the nodes have given all partitions the new CONFIG
			fresh.Start()
		}
		c.Eventually(time.Minute, func() error {
			if !fresh.Rep.Freshness.InSync() {
				return fmt.Errorf("n6 lacks %d shards: %v", fresh.Rep.Inspector.Stats().Missing, fresh.Rep.Health.Check(health.DelaysStart))
			}
			return nil
		})
		if n := fresh.Rep.Inspector.Stats().Shards; n != 100 {
			t.Errorf("the learner has %d shards", n)
		}
		for _, n := range c.Nodes {
			n.Ready()
		}
		write(10)
		c.WaitSettled(time.Second) // A write returns before each holder has applied its commit.
		if n := fresh.Rep.Inspector.Stats(); n.Shards != 110 || n.Missing > 0 {
			t.Errorf("the learner did not get the newest shards: %+v", n)
		}
		c.ActivateConfig(c.Config().RemoveMember(old.ID), commitlog.Control)
		select {
		case <-old.Rep.Lifecycle.Failed():
		case <-time.After(time.Minute):
			t.Fatal("who was removed goes on")
		}
		if err := old.Rep.Lifecycle.Err(); !strings.Contains(err.Error(), "was removed from the cluster") {
			t.Error(err)
		}
		old.Stop()
		c.Eventually(time.Minute, func() error {
			for _, n := range c.Nodes {
				if n.Rep != nil && !n.Rep.Freshness.InSync() {
					return errors.New("not all have the CONFIG yet")
				}
			}
			return nil
		})
		write(10)
		c.Nodes[0].Stop()
		c.Nodes[2].Stop()
		began := time.Now()
		for _, p := range written {
			got, err := fresh.Gateway.Secrets.Get(t.Context(), fresh.Session(), p, dsv.ReadOptions{})
			if err != nil || string(got.Value.Reveal()) != p.String() {
				t.Fatalf("%s: %v", p, err)
			}
		}
		if d := time.Since(began); d > time.Second {
			t.Errorf("%d reads take %v", len(written), d)
		}
	})
}

// A learner that is off keeps nobody from writing, even after a holder has lost its disk.
func TestALearnerIsOff(t *testing.T) {
	bubble(t, core.Options{Nodes: 5, NonMembers: 1, Quorum: dsv.Quorum{K: 2, N: 4, W: 3}, Repair: true}, func(t *testing.T, c *core.Cluster) {
		wiped, learner := c.Nodes[0], c.Nodes[4]
		next, _, err := c.ConfigWithMember(learner).AssignLearners(c.Nodes[1].ID, learner.ID)
		c.Must(err)
		c.ActivateConfig(next, commitlog.Control, 0)
		learner.Start()
		learner.Ready()
		learner.Stop()
		wiped.Wipe()
		wiped.Start()
		wiped.Ready()
		time.Sleep(time.Minute)
		_, err = wiped.Put(core.Path("app", "K"), "v")
		c.Must(err)
	})
}
