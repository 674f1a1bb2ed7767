package status

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// addLayout finds out where the members and keepers are, and warns of domains that are unsafe even while all is well.
func (r *report) addLayout() {
	r.layout = placement.Layout{
		Quorum:    r.st.Quorum,
		Holders:   r.Partitions.Config().Holders,
		Databases: map[string][]dsv.NodeID{},
	}
	r.layout.Zones, r.layout.Keepers = r.NodeView.Placement()
	for i := range r.st.Members {
		r.addToLayout(&r.st.Members[i])
	}
	for i, k := range r.st.Keepers {
		r.st.Keepers[i].Zone = r.layout.Zones.Of(k.Keeper)
	}
	r.add(layoutWarnings(r.layout)...)
}

// addToLayout adds a member to the layout. The zone in this node's configuration takes precedence over the one that the
// member reports, which may be a lie.
func (r *report) addToLayout(m *dsv.MemberStatus) {
	reported := *m
	if last := r.NodeView.LastInfo(m.Node); last != nil && r.memberInfos[m.Node] == nil {
		peer.SetStatus(&reported, last) // A member that is down stays where it was.
	}
	l := &r.layout
	l.Nodes = append(l.Nodes, m.Node)
	if reported.StoreServer != "" {
		server := reported.Store + " " + reported.StoreServer
		l.Databases[server] = append(l.Databases[server], m.Node)
	}
	configured := l.Zones.Of(m.Node)
	m.Zone = cmp.Or(configured, reported.Zone)
	switch {
	case reported.Zone == "" || reported.Zone == configured:
	case configured == "":
		l.Zones = l.Zones.With(m.Node, reported.Zone)
	default:
		r.add(health.ZonesUnclear.Newf("the zones are unclear: %s says that it is in %s, and the file of %s has it in %s",
			m.Node, reported.Zone, r.st.Node, configured))
	}
}

// layoutWarnings returns the findings about a layout, whatever the state of its nodes.
func layoutWarnings(l placement.Layout) []*health.Finding {
	var found []*health.Finding
	if unplaced := l.Unplaced(); len(unplaced) > 0 {
		found = append(found, health.ZonesUnclear.Newf("the zones are unclear: no zone is set for %s, "+
			"so losing a zone may do more harm than status shows", placement.Join(unplaced)))
	}
	for _, d := range l.Assess(placement.Faults{}) {
		switch {
		case !placement.Unsafe(d):
		case d.Kind == dsv.DomainDatabase:
			found = append(found, sharedDatabase(d))
		case len(d.Nodes) < len(l.Nodes): // Nobody expects a cluster to outlive its only site.
			found = append(found, health.ZoneUnsafe.Newf("too much depends on %s", placement.Describe(d)))
		}
	}
	return found
}

func sharedDatabase(d dsv.Domain) *health.Finding {
	text := fmt.Sprintf("%s share one database server (%q): %s", placement.Join(d.Nodes), d.Name, placement.DescribeImpact(d))
	if slices.Contains(d.Costs, dsv.CostRecentData) {
		text += ". Failing over to a lagging replica can lose the newest writes in the same way"
	}
	return health.DatabaseShared.Newf("the cluster tolerates fewer failures than its margin suggests: %s", text)
}

// setDomains computes what the loss of each failure domain would cost: now, and with each single member stopped.
func (r *report) setDomains(brokers brokerMap) {
	r.layout.LogNeeds = brokers.neededZones()
	faults := r.faults()
	r.st.Domains = r.layout.Assess(faults)
	for i, m := range r.st.Members {
		r.st.Members[i].DomainsIfStopped = r.layout.Assess(faults.WithStopped(m.Node))
	}
}

// faults returns the members and keepers that are impaired now. It errs on the safe side: a member that lacks one
// shard, or one partition, is treated as lacking all.
func (r *report) faults() placement.Faults {
	var f placement.Faults
	for _, m := range r.st.Members {
		lacksShards := m.Holes > 0 || m.State == stateDiskless
		away := m.StoreAway || len(m.Stopped) > 0
		if away || !r.takesWrites(m) {
			f.NoWrites = append(f.NoWrites, m.Node)
		}
		if away || !r.servesReaders(m) || !m.Whole {
			f.NoReads = append(f.NoReads, m.Node)
		}
		if lacksShards {
			f.NoShards = append(f.NoShards, m.Node)
		}
	}
	for _, k := range r.st.Keepers {
		if !k.Holds {
			f.NoShare = append(f.NoShare, k.Keeper)
		}
	}
	return f
}
