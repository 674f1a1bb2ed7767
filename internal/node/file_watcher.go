package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// fileWatcher rereads a running node's files, applies the changes that need no restart, and finds the faults that
// would make the next start fail.
type fileWatcher struct {
	startConfig config.Config                 // the configuration with which the node started
	readConfig  func() (config.Config, error) // the configuration file as it is now
	partitions  *partitionCount
	creds       *credentials
	dir         *dataDir
	key         *rootKey
	custodians  *custodians
	members     *membership
	seal        *seal
	alarms      *health.Alarms
	logger      *slog.Logger
	// participates reports whether the node takes part in the cluster, which proves that its keys are right.
	participates func() bool

	wake        chan struct{} // makes run check at once
	nextStart   lastError     // the outcome of checkNextStart
	rosterSaved lastError     // the outcome of saveRoster

	fileZones atomic.Pointer[placement.Zones] // nil until the file is reread
}

// zones returns the zones of the newest configuration file that had no fault.
func (w *fileWatcher) zones() placement.Zones {
	if zones := w.fileZones.Load(); zones != nil {
		return *zones
	}
	return w.startConfig.Zones
}

func (w *fileWatcher) setZones(zones placement.Zones) { w.fileZones.Store(&zones) }

// reload implements Node.Reload.
func (w *fileWatcher) reload() error {
	select {
	case w.wake <- struct{}{}:
	default:
	}
	certErr := identity.ReloadAll(w.creds.ids...)
	file, err := w.readConfig()
	if err != nil {
		return err // Reading the configuration checks the certificates too, so err includes certErr.
	}
	w.key.setFileKeepers(file.Keepers)
	w.members.setFile(file.Members)
	w.setZones(file.Zones)
	file.Zones = w.startConfig.Zones
	file.Keepers = w.startConfig.Keepers // Status reports a change of the keepers.
	if !reflect.DeepEqual(file, w.startConfig) {
		w.logger.Warn("the configuration file has changed: the addresses of other members count now, " +
			"and all else from the next start")
	}
	return certErr
}

// run renews the custodians' shares of root, saves the members and calls checkNextStart, every few seconds and at each
// reload, until ctx ends.
func (w *fileWatcher) run(ctx context.Context, root *keeper.Root) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.wake:
		case <-time.After(identity.PollInterval):
		}
		err := w.dir.checkSameDisk()
		switch {
		case err == nil:
			w.alarms.Clear(health.OtherDisk)
			w.custodians.refresh(root)
			w.saveRoster()
		case errors.Is(err, errOtherDisk):
			if w.alarms.Raise(errOtherDisk) {
				w.logger.Error(err.Error())
			}
		}
		_ = w.checkNextStart() // It logs and records its error.
	}
}

// checkNextStart reads the files that a start needs before it opens the store. It returns their faults, and logs
// them when they change.
func (w *fileWatcher) checkNextStart() error {
	_, err := w.key.readKeepers()
	_, checkErr := keeper.ReadCheck(w.dir.checkFile())
	if !errors.Is(checkErr, os.ErrNotExist) {
		err = errors.Join(err, checkErr)
	}
	err = errors.Join(err, w.checkConfig())
	if w.nextStart.set(err) {
		w.logger.Error("this node might not start again", "err", err)
	}
	return err
}

// checkConfig returns the faults of the configuration file, and the changes in it that the store would not accept.
func (w *fileWatcher) checkConfig() error {
	file, err := w.readConfig()
	if err != nil {
		return err
	}
	w.key.setFileKeepers(file.Keepers)
	w.setZones(file.Zones)
	err = errors.Join(
		w.checkKeyFile(file.Keys.Member, w.creds.memberKey),
		w.checkKeyFile(file.Keys.Log, w.creds.logKey),
		w.checkKeyFile(file.Keys.Gossip, w.creds.gossipKey),
	)
	if !w.seal.isSet() && !w.sameFixedSettings(file, w.startConfig) {
		err = errors.Join(err, errors.New("the configuration file has a different cluster, quorum, "+
			"log.partitions or node.id than when this node started. These settings cannot change: undo the edit"))
	}
	return err
}

// sameFixedSettings reports whether a and b agree on the settings that never change in the life of a store.
func (w *fileWatcher) sameFixedSettings(a, b config.Config) bool {
	sameCluster := a.Cluster == b.Cluster && a.Quorum == b.Quorum && w.partitions.forConfig(a) == w.partitions.forConfig(b)
	return sameCluster && a.Node.ID == b.Node.ID
}

// checkKeyFile returns an error if the file has another key than the one in use. It accepts any key while the node does
// not participate, since the new key may be the fix. It leaves it to readConfig to report a file that cannot be read.
func (w *fileWatcher) checkKeyFile(path string, inUse dsv.Secret) error {
	key, err := identity.ReadKeyFile(path)
	defer key.Wipe()
	if err != nil || key.Equal(inUse) || !w.participates() {
		return nil
	}
	return fmt.Errorf("%s has changed since this node started. If dsvctl nodes new-key has made that key, "+
		"or it fixes a wrong one, restart the node; else put the earlier key back", path)
}
