package logadmin

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/configlog"
	"github.com/dsvault/dsv/internal/operator/reports"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
)

// Upgrade lets the nodes write records of all levels that this version of DSV understands. It refuses
// while a node does not understand them, or does not answer. Before it changes anything, it calls confirm with the
// active level, and stops at an error.
func Upgrade(ctx context.Context, d *setup.Directory, key ed25519.PrivateKey, confirm func(level format.Level) error) error {
	l, err := configlog.Open(ctx, d, "dsvctl log upgrade", key)
	if err != nil {
		return err
	}
	defer l.Close()
	next := l.Found.Config
	isDue := !next.Level.Includes(format.Newest)
	if isDue {
		if err := checkLevels(ctx, d, key, next.Members); err != nil {
			return err
		}
	}
	if err := confirm(next.Level); err != nil {
		return err
	}
	if isDue {
		next.Level, next.Software = format.Newest, version.Software()
		err = l.Activate(ctx, next, key)
	} else { // an earlier run may have come so far
		err = l.Spread(ctx)
	}
	if err == nil {
		d.Printf("log   the cluster now uses format level %d, which %s and later versions understand", l.Found.Config.Level, l.Found.Config.Software)
		d.Printf("If you run backup jobs of your own, upgrade their dsvctl: see docs/operate/upgrade.md")
	}
	return err
}

// RaiseToWritable gives the next CONFIG the lowest level that takes writes, and reports whether it had a lower one. It goes
// no higher, because a later level may refuse what works today, and only Upgrade asks the operator about that.
func RaiseToWritable(next *meta.Config) bool {
	if next.Level.CheckWritable() == nil {
		return false
	}
	next.Level, next.Software = format.OldestWritable, version.Software()
	return true
}

// MakeWritable activates the level of RaiseToWritable. It asks no node, so all of them must run this release.
func MakeWritable(ctx context.Context, d *setup.Directory, key ed25519.PrivateKey) error {
	l, err := configlog.Open(ctx, d, "dsvctl log upgrade", key)
	if err != nil {
		return err
	}
	defer l.Close()
	next := l.Found.Config
	if !RaiseToWritable(&next) {
		return l.Spread(ctx) // An earlier run may have come so far.
	}
	return l.Activate(ctx, next, key)
}

// checkLevels returns an error that names each member which does not understand the records of this version.
func checkLevels(ctx context.Context, d *setup.Directory, key []byte, members []dsv.NodeID) error {
	nodes, err := reports.Nodes(d, key)
	if err != nil {
		return err
	}
	reports.Ask(ctx, nodes, 0, (*recovery.Client).Report)
	var lack []string
	for _, m := range members {
		i := slices.IndexFunc(nodes, func(n *reports.Node) bool { return n.ID == m })
		switch {
		case i < 0:
			lack = append(lack, fmt.Sprintf("%s is a member that %s does not have", m, setup.TopologyFile))
		case nodes[i].Err != nil:
			lack = append(lack, fmt.Sprintf("%s did not report which format level it supports: %v", m, nodes[i].Err))
		case !nodes[i].Level.Includes(format.Newest):
			lack = append(lack, fmt.Sprintf("%s supports only format level %d", m, nodes[i].Level))
		}
	}
	if len(lack) > 0 {
		return dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf("nothing was done, because not all nodes support format "+
			"level %d:\n  %s\nStart %s on them, and run this again",
			format.Newest, strings.Join(lack, "\n  "), version.Software()))
	}
	return nil
}
