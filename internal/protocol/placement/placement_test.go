package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
)

// subsets returns every choice of size IDs.
func subsets(ids []dsv.NodeID, size int) [][]dsv.NodeID {
	if size == 0 {
		return [][]dsv.NodeID{nil}
	}
	var all [][]dsv.NodeID
	for i, id := range ids {
		for _, rest := range subsets(ids[i+1:], size-1) {
			all = append(all, append(rest, id))
		}
	}
	return all
}

// survives reports whether some choice of size IDs has none that is gone.
func survives(ids []dsv.NodeID, size int, gone ...[]dsv.NodeID) bool {
	all := slices.Concat(gone...)
	return slices.ContainsFunc(subsets(ids, size), func(set []dsv.NodeID) bool {
		return !slices.ContainsFunc(set, func(id dsv.NodeID) bool { return slices.Contains(all, id) })
	})
}

// bruteForce tries every set of nodes that could acknowledge a write, serve a read or unseal a node.
func bruteForce(l Layout, f Faults, lost []dsv.NodeID) map[string]bool {
	found := map[string]bool{}
	mark := func(word string, applies bool) { found[word] = found[word] || applies }
	outside := slices.DeleteFunc(slices.Concat(l.Nodes, l.keepers()), func(id dsv.NodeID) bool { return slices.Contains(lost, id) })
	q := l.Quorum
	for _, holders := range l.Holders {
		mark(dsv.CostWrites, !survives(holders, q.W, lost, f.NoWrites))
		mark(dsv.CostReads, !survives(holders, q.K, lost, f.NoReads))
		mark(dsv.CostData, !survives(holders, q.K, lost, f.NoShards))
		mark(dsv.ExposesSecrets, survives(holders, q.K, outside))
		for _, acknowledged := range subsets(holders, q.W) {
			mark(dsv.CostRecentData, !survives(acknowledged, q.K, lost, f.NoShards))
		}
	}
	mark(dsv.CostUnsealing, !survives(l.keepers(), l.Keepers.Threshold, lost, f.NoShare))
	mark(dsv.ExposesRootKeys, survives(l.keepers(), l.Keepers.Threshold, outside))
	return found
}

func sites(sizes ...int) (zones Zones, nodes []dsv.NodeID) {
	for zone, size := range sizes {
		for range size {
			id := dsv.NodeID(fmt.Sprint("n", len(nodes)+1))
			nodes = append(nodes, id)
			zones = zones.With(id, fmt.Sprint(zone))
		}
	}
	return zones, nodes
}

// splits returns every way to divide nodes into zones of at most largest.
func splits(nodes, largest int) [][]int {
	if nodes == 0 {
		return [][]int{nil}
	}
	var all [][]int
	for size := 1; size <= min(nodes, largest); size++ {
		for _, rest := range splits(nodes-size, size) {
			all = append(all, append(rest, size))
		}
	}
	return all
}

func TestAssessAgainstBruteForce(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	pick := func(ids []dsv.NodeID, count int) (some []dsv.NodeID) {
		for _, i := range r.Perm(len(ids))[:count] {
			some = append(some, ids[i])
		}
		return some
	}
	outcomes := map[string]bool{}
	for range 2000 {
		var l Layout
		count := 3 + r.IntN(6)
		ways := splits(count, count)
		l.Zones, l.Nodes = sites(ways[r.IntN(len(ways))]...)
		for l.Quorum.Validate() != nil {
			l.Quorum = dsv.Quorum{N: 1 + r.IntN(count), K: r.IntN(9), W: r.IntN(9)}
		}
		for range 1 + r.IntN(3) {
			l.Holders = append(l.Holders, pick(l.Nodes, l.Quorum.N))
		}
		for i := range 2 + r.IntN(4) {
			id := dsv.NodeID(fmt.Sprint("k", i))
			l.Keepers.Keepers = append(l.Keepers.Keepers, dsv.KeeperAddress{Keeper: id})
			l.Zones = l.Zones.With(id, fmt.Sprint(r.IntN(5)))
		}
		l.Keepers.Threshold = len(l.Keepers.Keepers)/2 + 1
		l.Databases = map[string][]dsv.NodeID{"shared": pick(l.Nodes, 2+r.IntN(2)), "own": pick(l.Nodes, 1)}
		f := Faults{pick(l.Nodes, r.IntN(2)), pick(l.Nodes, r.IntN(2)), pick(l.Nodes, r.IntN(2)), pick(l.keepers(), r.IntN(2))}

		domains := l.Assess(f)
		if len(domains) != len(l.Zones)+1 {
			t.Fatalf("%+v has the domains %+v", l, domains)
		}
		for _, d := range domains {
			for word, want := range bruteForce(l, f, slices.Concat(l.Zones[d.Name], l.Databases[d.Name])) {
				outcomes[fmt.Sprint(word, want)] = true
				if slices.Contains(slices.Concat(d.Costs, d.Exposes), word) != want {
					t.Fatalf("%s should be %v in %+v\nof %+v\nwith %+v", word, want, d, l, f)
				}
			}
		}
	}
	if len(outcomes) != 2*(len(Costs)+len(Exposures)) {
		t.Errorf("the layouts gave only %v", outcomes)
	}
}

func TestNoTableBeatsSpread(t *testing.T) {
	for count := 3; count <= 8; count++ {
		for _, sizes := range splits(count, count) {
			zones, nodes := sites(sizes...)
			fullest := func(holders []dsv.NodeID) (most int) {
				for _, ids := range zones {
					most = max(most, len(among(holders, ids)))
				}
				return most
			}
			for n := 3; n <= count; n++ {
				best := n
				for _, holders := range subsets(nodes, n) {
					best = min(best, fullest(holders))
				}
				table := zones.Spread(nodes, n, 12)
				for _, holders := range table {
					if len(among(nodes, holders)) != n || fullest(holders) != best {
						t.Fatalf("zones of %v, n=%d: %v, and %d in a zone is possible", sizes, n, holders, best)
					}
				}
				if len(among(nodes, slices.Concat(table...))) != count {
					t.Errorf("zones of %v, n=%d: a node holds nothing in %v", sizes, n, table)
				}
			}
		}
	}
}

func TestItTakesFourZonesToHaveBoth(t *testing.T) {
	for count := 3; count <= 10; count++ {
		for _, sizes := range splits(count, count) {
			zones, nodes := sites(sizes...)
			choices := zones.Choices(nodes, dsv.Quorum{N: 5, K: 3, W: 4})
			both := slices.IndexFunc(choices, func(c Choice) bool { return c.KeepsData && c.KeepsWriting })
			if len(sizes) >= 4 && both != 0 || len(sizes) < 4 && both >= 0 {
				t.Errorf("zones of %v: %+v", sizes, choices)
			}
			if len(sizes) == 3 && !choices[0].KeepsData {
				t.Errorf("zones of %v: the proposal %+v can lose data", sizes, choices[0])
			}
		}
	}
}
