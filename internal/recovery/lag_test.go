package recovery_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/core"
)

func five(t *testing.T, f func(*core.Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		f(core.New(t, core.Options{Nodes: 5, Quorum: dsv.Quorum{K: 3, N: 5, W: 4}, Repair: true}))
	})
}

// A node is a moment behind: the log is slow for it, or has just gone. Its backup has the last record, or a warning.
func TestABackupHasWhatWasWrittenBefore(t *testing.T) {
	for _, slow := range []bool{true, false} {
		five(t, func(c *core.Cluster) {
			n := c.Nodes[0]
			write(c, "K", "v", c.Nodes...)
			c.ExchangeInfo(3)
			if slow {
				c.DelayLog(0, 200*time.Millisecond)
			} else {
				c.NoPulls.Store(true)
				c.CutLog(0)
			}
			last := c.AppendBarrier(0)
			s := recovery.Source{Store: n.Store, Partitions: 1, Replica: core.FakeReplica{Store: n.Store, IsCurrent: n.Rep.Freshness.Current, IsFresh: n.Rep.Freshness.ProbeFresh}, Host: core.Follows(true),
				ClusterID: c.Config().ClusterID, Backup: recovery.Backup{Node: n.ID, Member: n.Config().MemberKey, Key: backupKey, Shares: func() ([]byte, error) { return nil, nil }}}
			var b bytes.Buffer
			c.Must(s.SendBackup(&b))
			r, err := recovery.NewReader(&b)
			if has := n.Rep.Partitions.Applied(0) >= last; has != slow || err == nil && (r.Shortfall() == "") != has || err != nil && slow {
				t.Errorf("slow %v: %v; the record is there: %v", slow, err, has)
			}
		})
	}
}

// Only k nodes are left, and one of them lags.
func TestNoStaleBackupWithKNodes(t *testing.T) {
	five(t, func(c *core.Cluster) {
		n := c.Nodes[0]
		write(c, "A", "v", c.Nodes...)
		c.ExchangeInfo(3)
		c.CutLog(0)
		for i := 1; i < 5; i++ {
			c.Cut(0, i)
		}
		write(c, "K", "v", c.Nodes[1:]...)
		time.Sleep(time.Minute)
		c.Nodes[3].Stop()
		c.Nodes[4].Stop()
		c.Heal(0, 1)
		c.Heal(0, 2)
		c.ExchangeInfo(60)
		s := recovery.Source{Store: n.Store, Partitions: 1, Replica: core.FakeReplica{Store: n.Store, IsCurrent: n.Rep.Freshness.Current, IsFresh: n.Rep.Freshness.ProbeFresh}, Host: core.Follows(true),
			ClusterID: c.Config().ClusterID, Backup: recovery.Backup{Node: n.ID, Member: n.Config().MemberKey, Key: backupKey, Shares: func() ([]byte, error) { return nil, nil }}}
		var b bytes.Buffer
		c.Must(s.SendBackup(&b))
		if r, err := recovery.NewReader(&b); err == nil {
			_, has := c.Newest(0, core.Path("app", "K"))
			t.Errorf("backup given: lacks %d, has K %v, whole %v, at %d, others at %d", r.Missing, has, n.Rep.Freshness.InSync(), n.Rep.Partitions.Applied(0), c.Nodes[1].Rep.Partitions.Applied(0))
		}
	})
}

// A node that still checks its shards knows of no missing shard yet. Its backup must not say that it has all.
func TestBackupBeforeTheCheck(t *testing.T) {
	bubble(t, func(c *core.Cluster) {
		n := c.Nodes[0]
		for _, whole := range []bool{false, true} {
			s := recovery.Source{Store: n.Store, Partitions: 1, Replica: core.FakeReplica{Store: n.Store, NotInSync: !whole}, Host: core.Follows(true),
				ClusterID: c.Config().ClusterID, Backup: recovery.Backup{Node: n.ID, Member: n.Config().MemberKey, Key: backupKey, Shares: func() ([]byte, error) { return nil, nil }}}
			var b bytes.Buffer
			c.Must(s.SendBackup(&b))
			r, err := recovery.NewReader(&b)
			if c.Must(err); (r.Shortfall() == "") != whole {
				t.Errorf("whole %v: it %q", whole, r.Shortfall())
			}
		}
	})
}
