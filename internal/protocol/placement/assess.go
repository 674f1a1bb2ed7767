package placement

import (
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Costs and Exposures list all values of dsv.Domain.Costs and dsv.Domain.Exposes, in their order there.
var (
	Costs     = []string{dsv.CostWrites, dsv.CostReads, dsv.CostUnsealing, dsv.CostRecentData, dsv.CostData}
	Exposures = []string{dsv.ExposesSecrets, dsv.ExposesRootKeys}
)

// Layout says where a cluster has its shards, and the shares of its root keys.
type Layout struct {
	Quorum    dsv.Quorum
	Nodes     []dsv.NodeID
	Holders   [][]dsv.NodeID // of each partition
	Keepers   dsv.KeeperSet
	Zones     Zones                   // IDs that the cluster lacks are ignored.
	Databases map[string][]dsv.NodeID // the nodes on each server
	LogNeeds  map[string]bool         // the zones without whose brokers the log accepts no writes
}

// Faults is what has failed already. The zero value is a healthy cluster.
type Faults struct {
	NoWrites []dsv.NodeID // These nodes accept no writes.
	NoReads  []dsv.NodeID // These nodes serve no shards, or not all.
	NoShards []dsv.NodeID // These nodes may have lost shards that they acknowledged.
	NoShare  []dsv.NodeID // These keepers provide no share.
}

// WithStopped returns f plus a node that has stopped but kept its disk.
func (f Faults) WithStopped(node dsv.NodeID) Faults {
	f.NoWrites = append(slices.Clip(f.NoWrites), node)
	f.NoReads = append(slices.Clip(f.NoReads), node)
	return f
}

// Assess returns the zones and then the shared database servers, each with what its loss would cost on top of faults.
func (l Layout) Assess(faults Faults) []dsv.Domain {
	var domains []dsv.Domain
	for _, name := range l.Zones.Names() {
		nodes := among(l.Nodes, l.Zones[name])
		keepers := among(l.keepers(), l.Zones[name])
		if len(nodes)+len(keepers) > 0 {
			domains = append(domains, dsv.Domain{Kind: dsv.DomainZone, Name: name, Nodes: nodes, Keepers: keepers})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(l.Databases)) {
		if nodes := among(l.Nodes, l.Databases[name]); len(nodes) > 1 {
			domains = append(domains, dsv.Domain{Kind: dsv.DomainDatabase, Name: name, Nodes: nodes})
		}
	}
	for i := range domains {
		l.assess(&domains[i], faults)
	}
	return domains
}

func (l Layout) assess(d *dsv.Domain, faults Faults) {
	q := l.Quorum
	d.Shards = l.mostHeldBy(d.Nodes, nil)
	shardsLost := l.mostHeldBy(d.Nodes, faults.NoShards)
	sharesLost := len(among(l.keepers(), slices.Concat(d.Keepers, faults.NoShare)))
	stopsLog := d.Kind == dsv.DomainZone && l.LogNeeds[d.Name]
	d.Costs = applicable(Costs, map[string]bool{
		dsv.CostWrites:     q.N-l.mostHeldBy(d.Nodes, faults.NoWrites) < q.W || stopsLog,
		dsv.CostReads:      q.N-l.mostHeldBy(d.Nodes, faults.NoReads) < q.K,
		dsv.CostUnsealing:  len(l.Keepers.Keepers)-sharesLost < l.Keepers.Threshold,
		dsv.CostRecentData: q.W-shardsLost < q.K, // An acknowledged write may have only w shards.
		dsv.CostData:       q.N-shardsLost < q.K,
	})
	d.Exposes = applicable(Exposures, map[string]bool{
		dsv.ExposesSecrets:  d.Shards >= q.K,
		dsv.ExposesRootKeys: len(d.Keepers) >= max(l.Keepers.Threshold, 1),
	})
}

// applicable returns the words that apply. The list is never nil, so that JSON shows an array.
func applicable(words []string, apply map[string]bool) []string {
	return slices.DeleteFunc(slices.Clone(words), func(word string) bool { return !apply[word] })
}

// mostHeldBy returns the most shards of one version that two groups of nodes hold between them.
func (l Layout) mostHeldBy(nodes, others []dsv.NodeID) int {
	group := lists.Set(slices.Concat(nodes, others))
	most := 0
	for _, holders := range l.Holders {
		most = max(most, lists.Count(holders, func(id dsv.NodeID) bool { return group[id] }))
	}
	return most
}

func (l Layout) keepers() []dsv.NodeID {
	return lists.Map(l.Keepers.Keepers, func(k dsv.KeeperAddress) dsv.NodeID { return k.Keeper })
}

// Unplaced returns the nodes and keepers that have no zone, if any zone is named. Assess assumes that each of them
// fails independently.
func (l Layout) Unplaced() []dsv.NodeID {
	if len(l.Zones) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Concat(l.Nodes, l.keepers()), func(id dsv.NodeID) bool { return l.Zones.Of(id) != "" })
}

// Unsafe reports whether a domain alone can lose secrets or expose them. A mere outage is not unsafe.
func Unsafe(d dsv.Domain) bool {
	return slices.Contains(d.Costs, dsv.CostRecentData) || len(d.Exposes) > 0
}
