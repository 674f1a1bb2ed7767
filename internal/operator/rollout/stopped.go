package rollout

import (
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/deb"
)

// Nodes of this release do not run beside those of a release before 0.6, and take no writes below
// format.OldestWritable. So such a cluster is upgraded while all its nodes are stopped. Its keepers and brokers can keep
// running, and then restart one at a time, so that no key custodian is needed.

// isWritable reports whether a node has answered with a level at which this release takes writes.
func (v View) isWritable() bool { return v.Err == nil && format.Level(v.Level).CheckWritable() == nil }

// checkStopped refuses to replace a node of such a cluster while it runs.
func (p *planner) checkStopped() error {
	isOld := func(v View) bool {
		return v.Err == nil && !(v.isWritable() && v.ownLevel().Includes(format.OldestPeer))
	}
	isReplaced := func(pr *process) bool {
		return pr.Role == bundle.Node && len(pr.reasons) > 0 && (pr.Runs() || pr.on.lacks(deb.DSV) != nil)
	}
	if !slices.ContainsFunc(p.views, isOld) || !slices.ContainsFunc(p.all(), isReplaced) {
		return nil
	}
	return refuse("this cluster has format level %d, and is too old to be upgraded while it runs. "+
		"Run \"systemctl stop dsvnode\" on all machines, then this command again, and then dsvctl log upgrade: "+
		"see docs/operate/upgrade-older.md", p.level())
}

// planStopped starts the nodes of such a cluster, and any keeper that was stopped with them, after all of them have got
// their packages and files.
func (p *planner) planStopped() {
	if p.level().Includes(format.OldestPeer) || slices.ContainsFunc(p.views, View.isWritable) {
		return
	}
	stopped := slices.DeleteFunc(p.all(), func(pr *process) bool { return pr.Role == bundle.Broker || pr.Runs() || pr.IsNew() })
	for _, pr := range stopped {
		p.prepare(pr)
	}
	for _, pr := range stopped {
		p.restarted[pr] = true
		text := fmt.Sprintf("%s: start %s", pr.on.host, pr.Who())
		p.addLocked(text, func(ctx context.Context) error { return p.Machines.Restart(ctx, pr.on.host, pr.Role) })
	}
}
