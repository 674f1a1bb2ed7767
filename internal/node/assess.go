package node

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// assessInterval is how often a node checks for findings between status requests.
const assessInterval = 2 * time.Second

// watchFindings keeps the assessment up to date and logs its changes, until the node stops.
func (n *Node) watchFindings(ctx context.Context) {
	journal := cmp.Or(n.env.journal, new(health.Journal))
	journal.Log = n.logger
	for sleep.For(ctx, assessInterval) && !n.stopping.Load() && n.Err() == nil {
		if !n.seal.isSet() {
			n.Reporter().Refresh(ctx)
		}
		journal.Write(n.assessment())
	}
}

// assessment returns the latest findings: those of the cluster, or while the node is sealed those of its start.
func (n *Node) assessment() []dsv.Finding {
	now := time.Now()
	f := n.sealFinding()
	if f == nil {
		return n.Reporter().Findings()
	}
	n.start.kind.Store(f.Kind)
	return n.start.assessment.Update(now, append(n.backgroundFindings(), f))
}

// backgroundFindings returns the findings about certificates and those that background work has raised, whether the
// node is sealed or not.
func (n *Node) backgroundFindings() []*health.Finding {
	found := slices.Concat(n.alarms.All(), n.certificateFindings())
	if o := n.opened.Load(); o != nil {
		if topics := o.log.GoneTopics(); topics != "" {
			found = append(found, health.TopicsGone.Because(errLogGone(topics)))
		}
	}
	return found
}
