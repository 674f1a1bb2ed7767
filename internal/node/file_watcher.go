package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/keeper"
)

// Reload looks at the files that have changed, without waiting for the next look. What has a
// fault stays as it was, and the error names it. The configuration counts from the next start,
// but for the addresses of other members; now is the time to learn that it would fail.
func (n *Node) Reload() error {
	select {
	case n.hangup <- struct{}{}:
	default:
	}
	err := reload(n.ids...)
	file, bad := n.world.Config()
	if bad != nil {
		return bad // it has looked at the other files, too
	}
	n.fileKeepers.Store(new(file.Keepers))
	n.setAddresses(file.Members)
	if file.Keepers = n.cfg.Keepers; !reflect.DeepEqual(file, n.cfg) {
		n.log.Warn("the configuration file has changed: the addresses of other members count now, and all else from the next start")
	}
	return err
}

// watchFiles renews the people's shares, and looks whether the configuration would do for a start:
// every few seconds, and at each Reload, until ctx ends.
func (n *Node) watchFiles(ctx context.Context, root *keeper.Root) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.hangup:
		case <-time.After(identity.LookEvery):
		}
		switch err := n.sameDisk(); {
		case err == nil:
			n.alarms.set("disk", "")
			n.keepPeople(root)
		case errors.Is(err, errOtherDisk) && n.alarms.set("disk", err.Error()):
			n.log.Error(err.Error())
		}
		_ = n.lookAtFiles()
	}
}

// lookAtFiles reads the files that the next start needs before it opens the store. It returns their faults, and logs them when they change.
func (n *Node) lookAtFiles() error {
	_, err := n.keepersInForce()
	if _, bad := keeper.ReadCheck(n.checkFile()); !errors.Is(bad, os.ErrNotExist) {
		err = errors.Join(err, bad)
	}
	file, bad := n.world.Config()
	if bad == nil {
		n.fileKeepers.Store(&file.Keepers)
		bad = errors.Join(n.sameKey(file.Keys.Member, n.memberKey), n.sameKey(file.Keys.Log, n.logKey), n.sameKey(file.Keys.Gossip, n.gossipKey))
		if !n.isSealed() && (file.Cluster != n.cfg.Cluster || file.Quorum != n.cfg.Quorum || file.Log.Partitions != n.cfg.Log.Partitions || file.Node.ID != n.cfg.Node.ID) {
			bad = errors.Join(bad, errors.New("the configuration file has another cluster, quorum, log.partitions or node.id than this node has started with. These never change: undo that"))
		}
	}
	err = errors.Join(err, bad)
	if err == nil {
		n.fileFaults.set("start", "")
	} else if n.fileFaults.set("start", err.Error()) {
		n.log.Error("this node might not start again", "err", err)
	}
	return err
}

// sameKey refuses a file with another key than the one with which this node takes part. If it takes none, the file may be the mend.
func (n *Node) sameKey(path string, inUse dsv.Secret) error {
	key, err := identity.ReadKeyFile(path)
	defer key.Wipe()
	if err != nil || key.Equal(inUse) || n.isSealed() || n.Replica().Readable() != nil && n.Replica().CheckPartitions() == nil {
		return nil
	}
	return fmt.Errorf("%s has changed since this node started. If it has the key that dsvctl nodes new-key has made for this node, or mends a wrong one, restart the node. Else put the earlier key back", path)
}
