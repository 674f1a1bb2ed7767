package placement

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
)

// maxProposed bounds the n of a proposal, since each write goes to all holders.
const maxProposed = 9

// Choice is a quorum with what it guarantees for any single zone, if the holders are placed by Spread.
type Choice struct {
	dsv.Quorum
	KeepsData    bool // The zone may be lost for good at any moment.
	KeepsWriting bool // Writes go on without the zone.
	KeepsSecrecy bool // The zone holds fewer than k shards.
}

// SurvivesRestart reports whether writes continue while one node restarts.
func (c Choice) SurvivesRestart() bool { return c.W < c.N }

// Evaluate returns what a valid quorum guarantees on these nodes.
func (z Zones) Evaluate(nodes []dsv.NodeID, q dsv.Quorum) Choice {
	// One partition stands for all, since the fullest zone of each has equally many shards.
	layout := Layout{Quorum: q, Nodes: nodes, Holders: z.Spread(nodes, q.N, 1), Zones: z}
	var costs, exposes []string
	for _, d := range layout.Assess(Faults{}) {
		costs = append(costs, d.Costs...)
		exposes = append(exposes, d.Exposes...)
	}
	return Choice{
		Quorum:       q,
		KeepsData:    !slices.Contains(costs, dsv.CostRecentData),
		KeepsWriting: !slices.Contains(costs, dsv.CostWrites),
		KeepsSecrecy: len(exposes) == 0,
	}
}

// Choices returns the quorums that are worth considering, the best first. Each has an advantage that every earlier one
// lacks. usual is the default quorum for this number of nodes without zones. Of equally good choices, the one nearest
// to it is taken.
func (z Zones) Choices(nodes []dsv.NodeID, usual dsv.Quorum) []Choice {
	var all []Choice
	for n := 3; n <= min(len(nodes), maxProposed); n++ {
		for w := 3; w <= n; w++ {
			for k := 2; k < w; k++ {
				if q := (dsv.Quorum{N: n, K: k, W: w}); q.Validate() == nil {
					all = append(all, z.Evaluate(nodes, q))
				}
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Choice) int {
		return cmp.Or(b.merits(usual)-a.merits(usual), a.distance(usual)-b.distance(usual))
	})
	var best []Choice
	for _, c := range all {
		covers := func(better Choice) bool { return c.merits(usual)&^better.merits(usual) == 0 }
		if !slices.ContainsFunc(best, covers) {
			best = append(best, c)
		}
	}
	return best
}

// merits returns a bit for each advantage of c. The more important ones have the higher bits.
func (c Choice) merits(usual dsv.Quorum) int {
	bits := 0
	for _, has := range []bool{c.KeepsData, c.SurvivesRestart(), c.KeepsSecrecy, c.KeepsWriting, c.K >= usual.K} {
		bits <<= 1
		if has {
			bits |= 1
		}
	}
	return bits
}

func (c Choice) distance(q dsv.Quorum) int {
	return max(c.N-q.N, q.N-c.N) + max(c.K-q.K, q.K-c.K) + max(c.W-q.W, q.W-c.W)
}
