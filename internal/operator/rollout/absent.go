package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/deb"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// ErrMachineLeftOut ends a rollback that has done all it can while a machine is off.
var ErrMachineLeftOut = errors.New("the rollback is not complete")

// mayLeaveOut reports whether an update goes on without a machine that does not answer. Only a rollback does, since it
// cannot wait, and the nodes must miss that machine too.
func (u *Update) mayLeaveOut(ctx context.Context, silent Host, others []*target) bool {
	if u.Stage != setup.InService || u.Partial {
		return false
	}
	views := u.AskNodes(ctx)
	return u.isRollback(others, views) && (silent.Node == "" || views.isDown(silent.Node))
}

// isRollback reports whether the package dsv is older than one that a machine has, or than a node that still runs, and
// newer than none.
func (u *Update) isRollback(targets []*target, views Views) bool {
	runsLaterLevel := func(v View) bool { return !u.packageLevel().Includes(v.ownLevel()) }
	goesBack := u.packageLevel() != 0 && slices.ContainsFunc(views, runsLaterLevel)
	for _, t := range targets {
		given := t.lacks(deb.DSV)
		if given != nil && !given.IsOlderThan(t.state.Packages[deb.DSV]) {
			return false
		}
		goesBack = goesBack || given != nil
	}
	return goesBack
}

// planWithoutMachine restarts only the nodes, which costs a pause of the writes at most. A keeper or a broker may have
// no spare, and so keeps running until the machine is back.
func (p *planner) planWithoutMachine() {
	p.Printf("%s is off, and is left out", p.absent.Name)
	p.planDownProcesses()
	p.addCheck("check the other nodes", func(ctx context.Context) error { return p.awaitSpare(ctx, bundle.Node, "") })
	p.planRestarts(bundle.Node)
}

// leftOut returns the error with which such a plan ends.
func (u *Update) leftOut() error {
	return fmt.Errorf("%w: all nodes that run have the package. Run this again when %s is back or replaced, "+
		"for its processes and for the keepers and brokers", ErrMachineLeftOut, u.absent.Name)
}

// checkWithout is the check before a node's restart while a machine is off. The other nodes must be in sync, reads
// must survive the restart, and so many keepers must hold a share that the node can unseal itself.
func (vs Views) checkWithout(absent Host, keepersNeeded int) error {
	holds := func(k dsv.KeeperStatus) bool { return k.Reachable && k.Holds }
	for _, v := range vs {
		switch {
		case v.Node == absent.Node:
			continue
		case v.Err != nil:
			return fmt.Errorf("%s gives no status: %w", v.Node, v.Err)
		case len(v.Alarms) > 0:
			return fmt.Errorf("%s has an alarm: %s", v.Node, v.Alarms[0])
		case !v.Log.Available:
			return fmt.Errorf("%s cannot reach Kafka", v.Node)
		case v.Margin < 1:
			return fmt.Errorf("reads need all other nodes while %s is off", absent.Name)
		case lists.Count(v.Keepers, holds) < keepersNeeded:
			return fmt.Errorf("too few keepers hold a share of %s to unseal it", v.Node)
		}
		for _, m := range v.Members {
			if m.Node != absent.Node && (m.Sealed || m.Stalled || !m.Whole) {
				return fmt.Errorf("%s is not in sync", m.Node)
			}
		}
	}
	return nil
}
