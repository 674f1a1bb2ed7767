package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/crypt"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/lists"
)

// keepersFile has the keepers of the last `dsvctl keepers reshare`, in the form of the block
// keepers of the configuration.
func (n *Node) keepersFile() string { return filepath.Join(n.cfg.Node.DataDir, "keepers.yaml") }

const keepersHead = "# Written by `dsvctl keepers reshare`. These keepers have the shares of the root key, whatever the configuration file says.\n"

// keepersInForce returns the keepers of the last change, and those of the configuration if
// there was none.
func (n *Node) keepersInForce() (dsv.KeeperSet, error) {
	if n.world.Memory {
		return n.cfg.Keepers, nil
	}
	b, err := os.ReadFile(n.keepersFile())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return n.cfg.Keepers, nil
	case err != nil:
		return dsv.KeeperSet{}, fmt.Errorf("node.data_dir: %w", err)
	}
	var k dsv.KeeperSet
	f := &config.Faults{}
	f.DecodeYAML(b, &k)
	config.CheckKeepers(f, "", k)
	if err := f.Err("keepers of this node", n.keepersFile()); err != nil {
		return k, fmt.Errorf("%w\nCopy that file from the data directory of a node that has the same keepers", err)
	}
	return k, nil
}

// staleKeepers reports whether the configuration file says something else than is in force.
func (n *Node) staleKeepers() bool {
	in, file := n.keepers.Set(), n.fileKeepers.Load()
	return in.Threshold != file.Threshold || len(in.Keepers) != len(file.Keepers) ||
		slices.ContainsFunc(file.Keepers, func(t dsv.KeeperAddress) bool { return !slices.Contains(in.Keepers, t) })
}

// reshared reports whether the next start finds its keepers in keepersFile, and not in the configuration.
func (n *Node) reshared() bool { return n.world.Memory || exists(n.keepersFile()) }

// keepersText is dsv.MemberStatus.Keepers of this node.
func (n *Node) keepersText() string {
	in := n.keepers.Set()
	list := lists.Map(in.Keepers, func(k dsv.KeeperAddress) string { return string(k.Keeper) + "=" + k.Addr })
	return fmt.Sprintf("%d of %s", in.Threshold, strings.Join(list, ","))
}

// reshare has the root key split anew for other keepers, and stores them for the next start.
func (n *Node) reshare(ctx context.Context, k dsv.KeeperSet) error {
	f := &config.Faults{}
	config.CheckKeepers(f, "", k)
	if err := f.Err("", ""); err != nil {
		return err
	}
	err := n.keepers.Reshare(ctx, k, func() error {
		if n.world.Memory {
			return nil
		}
		b := crypt.Must(yaml.Marshal(k))
		return identity.WriteWhole(n.keepersFile(), append([]byte(keepersHead), b...), 0o600)
	})
	if err != nil {
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, Err: err,
			Detail: fmt.Sprintf("the keepers of %s stay as they are: %v. If that is an error of its disk, its next start may take the new ones: keep both sets running, and run this again", n.cfg.Node.ID, err)}
	}
	return nil
}
