package setup

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node"
)

// UpgradeLog lets the nodes write records of all levels that this version of DSV understands. It refuses
// while a node does not understand them, or does not answer.
func (r *Runner) UpgradeLog(ctx context.Context, key ed25519.PrivateKey) error {
	l, err := r.openLog(ctx, "dsvctl log upgrade")
	if err != nil {
		return err
	}
	defer l.close()
	if next := l.found.config; next.Level < meta.Level {
		if err := r.checkLevels(ctx, key, next.Members); err != nil {
			return err
		}
		next.Level, next.Software = meta.Level, node.Software()
		err = l.enforce(ctx, next, key)
	} else { // an earlier run may have come so far
		err = l.spread(ctx)
	}
	if err == nil {
		r.say("log   records of level %d are in force, which %s and later versions understand", l.found.config.Level, l.found.config.Software)
	}
	return err
}

// checkLevels returns an error that names each member which does not understand the records of this version.
func (r *Runner) checkLevels(ctx context.Context, key []byte, members []dsv.NodeID) error {
	nodes, err := r.nodes(key)
	if err != nil {
		return err
	}
	r.look(ctx, nodes, 0)
	var lack []string
	for _, m := range members {
		i := slices.IndexFunc(nodes, func(n *reported) bool { return n.ID == m })
		switch {
		case i < 0:
			lack = append(lack, fmt.Sprintf("%s is a member that %s does not have", m, topologyFile))
		case nodes[i].err != nil:
			lack = append(lack, fmt.Sprintf("%s has not told what it understands: %v", m, nodes[i].err))
		case nodes[i].Level < meta.Level:
			lack = append(lack, fmt.Sprintf("%s understands records of level %d", m, nodes[i].Level))
		}
	}
	if len(lack) > 0 {
		return dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf("nothing was done, because not all nodes understand records of level %d:\n  %s\nStart %s on them, and run this again",
			meta.Level, strings.Join(lack, "\n  "), node.Software()))
	}
	return nil
}
