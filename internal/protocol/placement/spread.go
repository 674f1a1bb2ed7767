package placement

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
)

// Spread returns n holders for each partition, of at least n nodes. No other table gives its fullest zone fewer
// shards of a version. Within that bound, the nodes with the fewest partitions come first.
func (z Zones) Spread(nodes []dsv.NodeID, n, partitions int) [][]dsv.NodeID {
	zoneOf := map[dsv.NodeID]string{}
	for _, id := range nodes {
		zoneOf[id] = z.Of(id)
	}
	load := map[dsv.NodeID]int{}
	table := make([][]dsv.NodeID, partitions)
	for p := range table {
		first := p % len(nodes) // The ranks rotate, as they do without zones.
		free := slices.Concat(nodes[first:], nodes[:first])
		shards := map[string]int{}
		for range n {
			next := slices.MinFunc(free, func(a, b dsv.NodeID) int {
				return cmp.Or(shards[zoneOf[a]]-shards[zoneOf[b]], load[a]-load[b])
			})
			free = slices.DeleteFunc(free, func(id dsv.NodeID) bool { return id == next })
			table[p] = append(table[p], next)
			shards[zoneOf[next]]++
			load[next]++
		}
	}
	return table
}
