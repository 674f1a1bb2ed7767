package doctor

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// EvaluateDomains returns a result for each failure domain, or one for the error of finding them.
func EvaluateDomains(domains []dsv.Domain, err error) []Result {
	if err != nil {
		return []Result{Domains.warn("they are not known: %v", err)}
	}
	var results []Result
	for _, d := range domains {
		if placement.Unsafe(d) {
			results = append(results, Domains.warn("%s", placement.Describe(d)).as(health.ZoneUnsafe))
		} else {
			results = append(results, Domains.ok("%s", placement.Describe(d)))
		}
	}
	return results
}

// checkDomains evaluates the zones in the node's file.
func (n *node) checkDomains(context.Context) []Result {
	if len(n.cfg.Zones) == 0 {
		return nil
	}
	nodes := []dsv.NodeID{n.cfg.Node.ID}
	for _, m := range n.others() {
		nodes = append(nodes, m.ID)
	}
	layout := placement.Layout{Quorum: n.cfg.Quorum, Nodes: nodes, Keepers: n.keepers(), Zones: n.cfg.Zones}
	if unplaced := layout.Unplaced(); len(unplaced) > 0 {
		return []Result{Domains.warn("no zone is named for %s", placement.Join(unplaced)).as(health.ZonesUnclear)}
	}
	if len(nodes) != n.cfg.Quorum.N { // Only CONFIG says which of them hold a partition.
		return []Result{Domains.ok("all nodes and keepers have a zone: dsvctl status says what happens if one is lost")}
	}
	layout.Holders = [][]dsv.NodeID{nodes}
	return EvaluateDomains(layout.Assess(placement.Faults{}), nil)
}
