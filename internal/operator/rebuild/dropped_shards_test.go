package rebuild

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// cutShort has Kafka lose a write of app:K that only n1 and n2 have read. The others go on, and so drop its shards.
func cutShort(t *testing.T) *apart {
	a, k := newApartWith(t, core.Options{Disk: true}), core.Path("app", "K")
	_, err := a.Nodes[0].Put(k, "old")
	a.Must(err)
	time.Sleep(time.Second)
	for i := 2; i < 5; i++ {
		a.CutLog(i)
	}
	a.RollBackLog(func() {
		a.Eventually(time.Minute, func() error { _, err := a.Nodes[0].Put(k, "acknowledged"); return err })
		time.Sleep(time.Second)
	})
	a.goOn(2, 3, 4)
	return a
}

// No flag brings such a write back. The command must not promise that, for the operator would give up
// the older value, and the changes of the others, for nothing.
func TestTrustBringsNoShardsBack(t *testing.T) {
	long.Only(t)
	for _, how := range []string{"lost", "closed", "closed, and the others are stopped"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { trustAfterCut(t, how != "lost", strings.HasSuffix(how, "stopped")) })
		})
	}
}

func trustAfterCut(t *testing.T, closed, stopped bool) {
	a := cutShort(t)
	if closed {
		closeCore(a.Cluster)
	}
	nodes := afterRestart(a, -1)
	a.tool.trust = []string{"n1"}
	if got := a.taken(nodes, true); !strings.HasPrefix(got, "refused") || !strings.Contains(got, "shards") {
		t.Errorf("with --trust n1: %s; it says:\n%s", got, a.said)
	}
	if a.tool.trust = nil; stopped {
		nodes[2].err, nodes[3].err, nodes[4].err = recovery.ErrStoreNotOpen, recovery.ErrStoreNotOpen, recovery.ErrStoreNotOpen
	}
	a.said.Reset()
	a.rebuild(nodes)
	if got := a.read(0, core.Path("app", "K")); !stopped && got != "old" || stopped && !strings.Contains(a.said.String(), "shards") {
		t.Errorf("n1 reads %q; the tool said:\n%s", got, a.said)
	}
}

// breaks fails the first request for its tail.
type breaks struct {
	*recovery.Source
	broken bool
}

func (b *breaks) Rows(ctx context.Context, what string, p dsv.Partition, each func(*metapb.Chunk) error) error {
	if what == recovery.Tail && !b.broken {
		b.broken = true
		return errors.New("connection reset by peer")
	}
	return b.Source.Rows(ctx, what, p, each)
}

// n5 is dead, so it takes --newest. Only n4 has read the last write, and its connection breaks once.
func TestABrokenConnectionDropsNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := stopApart(t)
		a.rows[1], a.rows[2] = a.rows[0], a.rows[0]
		nodes := a.honest(0, 1, 2, 3)
		nodes[3].source = &breaks{Source: nodes[3].source.(*recovery.Source)}
		if got := a.taken(nodes, true); got != "n4" {
			t.Errorf("it takes %s, and says:\n%s", got, a.said)
		}
	})
}

// Four backups, and the connection to the oldest breaks once. It proves the next one all the same.
func TestABrokenConnectionRestoresNothingOlder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := stopApart(t)
		a.tool.restoring = true
		nodes := a.honest(0, 1, 2, 3)
		for _, n := range nodes {
			n.Restored = true
		}
		nodes[0].source = &lateSource{nodes[0].source.(*recovery.Source), 1}
		if got := a.taken(nodes, false); got != "n2" {
			t.Errorf("it takes %s, and says:\n%s", got, a.said)
		}
	})
}

// goOn has some nodes read a log again that was cut short meanwhile, until they have dropped what they had staged.
// For that two others confirm their snapshots, as a liar can beside an honest node.
func (a *apart) goOn(nodes ...int) {
	time.Sleep(10 * time.Second)
	for _, i := range nodes {
		a.ResetLog(i)
		a.HealLog(i)
	}
	time.Sleep(time.Minute)
	for _, i := range nodes {
		for rep := a.Nodes[i].Rep; rep.Inspector.Stats().Staged > 0 && !rep.Partitions.StopOf(0).Stopped(); time.Sleep(time.Second) {
			same := &wire.Info{Partitions: rep.Sync.PartitionStatuses()}
			a.Nodes[i].ObserveInfo(same, same)
		}
	}
}
