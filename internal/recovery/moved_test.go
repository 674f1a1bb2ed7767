package recovery_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// A node has applied the purge that ends a move, but not yet the copy in the other partition.
func TestABackupWaitsForTheCopyOfAMovedSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Partitions: 2})
		n := c.Nodes[0]
		from := meta.PartitionOf(core.Path("app", "K").NS, 2)
		to := 1 - from
		copied := &metapb.Copy{Namespace: "new", Key: "K", Offset: c.AppendBarrier(to) + 20}
		for meta.PartitionOf(core.Path(copied.Namespace, "K").NS, 2) != to {
			copied.Namespace += "a"
		}
		created := c.Begin("app", core.Op{Kind: metapb.OpKind_CREATE, Key: "K", Value: "v"}).PrepareAndCommit()
		n.Applied(from, created)
		moved := &metapb.OpOptions{IfUnchangedSince: &created, MovedTo: copied}
		n.Applied(from, c.Begin("app", core.Op{Kind: metapb.OpKind_PURGE, Key: "K", Options: moved}).PrepareAndCommit())

		source := sourceOf(n.Store, c.Config())
		source.Backup.Member = n.Config().MemberKey
		backUpWhile := func(meanwhile func()) state.Coverage {
			var file bytes.Buffer
			sent := make(chan error)
			go func() { sent <- source.SendBackup(&file) }()
			time.Sleep(time.Second)
			meanwhile()
			c.Must(<-sent)
			r, err := recovery.NewReader(&file)
			c.Must(err)
			coverage, err := state.DecodeCoverage(r.Coverage, 2)
			c.Must(err)
			return coverage[to]
		}

		if got := backUpWhile(func() {}); got.Needed != copied.Offset || got.Offset >= got.Needed {
			t.Errorf("a backup that has waited in vain covers %+v, and should tell that it lacks %d", got, copied.Offset)
		}
		got := backUpWhile(func() {
			for c.AppendBarrier(to) < copied.Offset {
			}
		})
		if got.Offset < copied.Offset {
			t.Errorf("the backup covers %+v, and has not waited for %d", got, copied.Offset)
		}
	})
}
