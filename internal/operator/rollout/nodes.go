package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// pollInterval is the time between two questions to a node or a machine.
const pollInterval = time.Second

// View is the cluster as one node sees it, or the reason why that node has not answered.
type View struct {
	Node dsv.NodeID
	dsv.Status
	Err error
}

// ownLevel returns the highest format level that the node understands, or 0 if it has not answered.
func (v View) ownLevel() format.Level {
	i := slices.IndexFunc(v.Members, func(m dsv.MemberStatus) bool { return m.Node == v.Node })
	if i < 0 {
		return 0
	}
	return format.Level(v.Members[i].Level)
}

// Views is what all nodes of the directory have answered at one time.
type Views []View

// AskNodes asks each node for the status, with the token in tokenFile.
func AskNodes(ctx context.Context, d *setup.Directory, tokenFile string) Views {
	members := d.UncompromisedMembers()
	views := make(Views, len(members))
	lists.Parallel(members, func(i int, m config.Member) {
		views[i].Node = m.ID
		c, err := membership.ProvenClient(ctx, d, []config.Member{m}, tokenFile)
		if err != nil {
			views[i].Err = err
			return
		}
		defer c.Close()
		views[i].Status, views[i].Err = c.Status(ctx)
	})
	return views
}

// CheckHealthy fails unless every node answers, and calls the cluster healthy.
func (vs Views) CheckHealthy() error {
	for _, v := range vs {
		if v.Err == nil && !health.IsSound(v.Status) {
			return fmt.Errorf("the cluster is %s: %s", strings.ToUpper(v.State), strings.Join(v.Why[:min(len(v.Why), 1)], ""))
		}
	}
	for _, v := range vs {
		if v.Err != nil {
			return fmt.Errorf("%s gives no status: %w", v.Node, v.Err)
		}
	}
	return nil
}

// checkToken refuses if no node gives a status, and one has refused the token or that cannot be read.
func (vs Views) checkToken() error {
	i := slices.IndexFunc(vs, func(v View) bool {
		return slices.Contains([]dsv.Kind{dsv.KindInvalid, dsv.KindUnauthenticated, dsv.KindDenied}, dsv.KindOf(v.Err))
	})
	if i < 0 || slices.ContainsFunc(vs, func(v View) bool { return v.Err == nil }) {
		return nil
	}
	return refuse("the nodes give no status: %v. Give --token-file with a token that has the observe right", vs[i].Err)
}

// checkKeepers fails unless every keeper holds a share of every node's root key.
func (vs Views) checkKeepers() error {
	for _, v := range vs {
		for _, k := range v.Keepers {
			if !k.Reachable || !k.Holds {
				return fmt.Errorf("keeper %s does not hold the share of %s", k.Keeper, v.Node)
			}
		}
	}
	return nil
}

// checkKeepersSeenSince fails unless each node has asked each keeper after it gave its earlier view. Until then, it
// may still report the share of a keeper that has restarted.
func (vs Views) checkKeepersSeenSince(earlier Views) error {
	for i, v := range vs {
		for _, k := range v.Keepers {
			isSameSighting := func(old dsv.KeeperStatus) bool { return old.Keeper == k.Keeper && old.LastSeen.Equal(k.LastSeen.Time) }
			if k.Reachable && slices.ContainsFunc(earlier[i].Keepers, isSameSighting) {
				return fmt.Errorf("%s has not asked keeper %s lately", v.Node, k.Keeper)
			}
		}
	}
	return nil
}

// checkMayStop fails if any node objects to a stop of node, as `dsvctl nodes may-stop` would. A cluster whose writes
// need all nodes always has that one objection, and can only accept the pause.
func (vs Views) checkMayStop(node dsv.NodeID) error {
	for _, v := range vs {
		for _, m := range v.Members {
			onlyLacksSpare := v.W == v.N && len(m.MustRun) == 1
			if m.Node == node && len(m.MustRun) > 0 && !onlyLacksSpare {
				return fmt.Errorf("%s must keep running: %s", node, strings.Join(m.MustRun, "; "))
			}
		}
	}
	return nil
}

// isDown reports whether a node serves nobody: it gives no status, and another node finds it sealed or gone.
func (vs Views) isDown(node dsv.NodeID) bool {
	isSilent := slices.ContainsFunc(vs, func(v View) bool { return v.Node == node && v.Err != nil })
	isMissed := func(m dsv.MemberStatus) bool {
		return m.Node == node && (m.Sealed || slices.Contains([]string{"dead", "left", "unknown"}, m.State))
	}
	return isSilent && slices.ContainsFunc(vs, func(v View) bool { return slices.ContainsFunc(v.Members, isMissed) })
}

// writesNeedAllNodes reports whether writes pause while any node restarts.
func (vs Views) writesNeedAllNodes() bool {
	return slices.ContainsFunc(vs, func(v View) bool { return v.Err == nil && v.W == v.N })
}

// level returns the highest format level that a node reports, or 0.
func (vs Views) level() format.Level {
	return slices.Max(append(lists.Map(vs, func(v View) format.Level { return format.Level(v.Level) }), 0))
}

// describe says in a few lines how the cluster is doing, and which versions its nodes run.
func (vs Views) describe() string {
	text := "The cluster is HEALTHY."
	if err := vs.CheckHealthy(); err != nil {
		text = fmt.Sprintf("Now %v.", err)
	}
	var versions []string
	nodes := map[string][]string{}
	for _, v := range vs {
		version := "no answer"
		if v.Err == nil {
			version = v.Software
		}
		if nodes[version] == nil {
			versions = append(versions, version)
		}
		nodes[version] = append(nodes[version], string(v.Node))
	}
	for _, version := range versions {
		text += fmt.Sprintf("\n  %s: %s", strings.Join(nodes[version], ", "), version)
	}
	return text
}

// awaitSettled waits until the cluster can do without one process: it is healthy, and the keepers have just been
// found with all shares. If that process is a node, stopping names it.
func (u *Update) awaitSettled(ctx context.Context, stopping dsv.NodeID) error {
	var goodSince Views
	var reason error
	for {
		now := u.AskNodes(ctx)
		err := cmp.Or(now.CheckHealthy(), now.checkKeepers(), now.checkMayStop(stopping))
		if u.absent != nil {
			err = now.checkWithout(*u.absent, u.KeepersNeeded)
		}
		switch {
		case err != nil:
			goodSince = nil
		case goodSince == nil:
			goodSince = now
			err = errors.New("the nodes have not confirmed their status")
		default:
			err = now.checkKeepersSeenSince(goodSince)
		}
		if err == nil {
			return nil
		}
		if reason == nil || ctx.Err() == nil {
			reason = err
		}
		if !sleep.For(ctx, pollInterval) {
			return reason
		}
	}
}
