package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// keepersFileHeader begins the keepers file. The rest has the form of the block "keepers" of the configuration.
const keepersFileHeader = "# Written by `dsvctl keepers reshare`. " +
	"These keepers have the shares of the root key, whatever the configuration file says.\n"

// readKeepers returns the keepers of the last reshare, or those with which the node started if there was none.
func (k *rootKey) readKeepers() (dsv.KeeperSet, error) {
	if k.dir.memory {
		return k.startKeepers, nil
	}
	text, err := textfile.ReadBytes(k.dir.keepersFile(), textfile.MaxSize)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return k.startKeepers, nil
	case err != nil:
		return dsv.KeeperSet{}, fmt.Errorf("node.data_dir: %w", err)
	}
	var set dsv.KeeperSet
	faults := &config.Faults{}
	faults.DecodeYAML(text, &set)
	config.CheckKeepers(faults, "", set)
	if err := faults.Err("keepers of this node", k.dir.keepersFile()); err != nil {
		return set, fmt.Errorf("%w\nCopy that file from the data directory of a node that has the same keepers", err)
	}
	return set, nil
}

// writeKeepers stores set for the next start.
func (k *rootKey) writeKeepers(set dsv.KeeperSet) error {
	if k.dir.memory {
		return nil
	}
	text := append([]byte(keepersFileHeader), crypt.Must(yaml.Marshal(set))...)
	return identity.WriteAtomic(k.dir.keepersFile(), text, 0o600)
}

// reshare splits the key again for another set of keepers, and stores that set for the next start.
func (k *rootKey) reshare(ctx context.Context, set dsv.KeeperSet) error {
	faults := &config.Faults{}
	config.CheckKeepers(faults, "", set)
	if err := faults.Err("", ""); err != nil {
		return err
	}
	err := k.keepers.Reshare(ctx, set, func() error { return k.writeKeepers(set) })
	if err != nil {
		detail := fmt.Sprintf("the keepers of %s stay as they are: %v. If that is an error of its disk, "+
			"its next start may take the new ones: keep both sets running, and run this again", k.node, err)
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, Err: err, Detail: detail}
	}
	return nil
}

// reshared reports whether the next start takes its keepers from the keepers file, and not from the configuration.
func (k *rootKey) reshared() bool { return k.dir.memory || exists(k.dir.keepersFile()) }

// setFileKeepers records which keepers the configuration file names now.
func (k *rootKey) setFileKeepers(set dsv.KeeperSet) { k.fileKeepers.Store(&set) }

// fileDiffers reports whether the configuration file names other keepers, or another threshold, than the active ones.
func (k *rootKey) fileDiffers() bool {
	active, file := k.keepers.ActiveSet(), k.fileKeepers.Load()
	if active.Threshold != file.Threshold || len(active.Keepers) != len(file.Keepers) {
		return true
	}
	return slices.ContainsFunc(file.Keepers, func(a dsv.KeeperAddress) bool { return !slices.Contains(active.Keepers, a) })
}

// keepersText returns the active keepers in the form of dsv.MemberStatus.Keepers.
func (k *rootKey) keepersText() string {
	active := k.keepers.ActiveSet()
	list := lists.Map(active.Keepers, func(a dsv.KeeperAddress) string { return string(a.Keeper) + "=" + a.Addr })
	return fmt.Sprintf("%d of %s", active.Threshold, strings.Join(list, ","))
}

// keepersWithShare returns how many keepers respond and hold a share of the key.
func (k *rootKey) keepersWithShare() int {
	return lists.Count(k.keepers.Status(), func(s dsv.KeeperStatus) bool { return s.Holds })
}

// atRisk reports whether no keeper is spare. If one of them restarts, too few may be left for the node's next start.
func (k *rootKey) atRisk() bool { return k.keepersWithShare() <= k.keepers.Threshold() }

// missingKeepers returns how many more keepers must hold a share before the node can restart without its custodians.
func (k *rootKey) missingKeepers() int { return max(0, k.keepers.Threshold()-k.keepersWithShare()) }
