package node

import (
	"fmt"

	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
)

// A node restarts within its process for a new root key or a new log. This file decides whether it may.

// rotate implements gateway.Config.Rotate: it restarts the node with a new root key, or returns why not. mustRun
// returns why the cluster cannot do without this node now.
func (n *Node) rotate(mustRun func() []string) error {
	if !n.restarts {
		return n.key.refuseRotation("only a node of `dsvnode serve` can change it")
	}
	needsStore := func() []string {
		why := mustRun()
		if !n.Replica().Freshness.InSync() {
			why = append(why, "it does not have all its shards yet")
		}
		return why
	}
	if err := n.key.beginRotation(needsStore, n.Reload, n.audit); err != nil {
		return err
	}
	n.wg.Go(func() {
		n.Drain()
		n.fail(errNewKey)
	})
	return nil
}

// restartObstacle implements restarter.
func (n *Node) restartObstacle() *health.Finding {
	switch {
	case n.diskless(): // The open files of this process may have the last shards of some secrets.
		return health.StoreDeleted.Newf("does not restart to follow it, since it would come back with an empty store")
	case n.key.missingKeepers() > 0:
		return health.RootKeyAtRisk.Newf("follows it once enough keepers hold its root key: start the keepers")
	case n.dir.isFull(): // The node could store nothing of the new log, and would stop serving reads.
		return health.DiskFull.Newf("follows it once its disk has room")
	}
	return n.startObstacle()
}

// nextLog implements recovery.Host.NextLog: it reports where the node would look for a rebuilt log, or returns why
// it could not restart and follow one.
func (n *Node) nextLog(generation int) (recovery.Report, error) {
	client, err := n.follower.nextClient()
	if err != nil {
		return recovery.Report{}, err
	}
	if err := n.files.checkNextStart(); err != nil {
		return recovery.Report{}, err
	}
	if n.diskless() {
		return recovery.Report{}, health.StoreDeleted.Newf("its store is gone")
	}
	if obstacle := n.startObstacle(); obstacle != nil {
		return recovery.Report{}, fmt.Errorf("it %w", obstacle)
	}
	return checkLogReachable(client, generation)
}
