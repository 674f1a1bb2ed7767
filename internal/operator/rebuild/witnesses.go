package rebuild

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
)

// candidate is a snapshot of a partition that some nodes have. If one witness is honest, the snapshot has nothing that
// the log could not have had, since each record is signed by whoever has the right to it.
type candidate struct {
	// same are the nodes that have the snapshot.
	same []*reported
	// witnesses are those nodes, and the nodes from whose snapshots records lead to it; the newest first.
	witnesses []*reported
}

// bySnapshot groups nodes by their snapshot of a partition, the oldest first. A node without one is a group by itself.
func bySnapshot(nodes []*reported, p int) (groups [][]*reported) {
	byOffset := func(a, b *reported) int { return cmp.Compare(a.Starts[p].Next, b.Starts[p].Next) }
	for len(nodes) > 0 {
		oldest := slices.MinFunc(nodes, byOffset)
		same := filter(nodes, func(n *reported) bool {
			return n == oldest || n.Starts[p] == oldest.Starts[p] && n.Starts[p].Next > 0
		})
		groups = append(groups, same)
		nodes = without(nodes, same)
	}
	return groups
}

// candidates returns the snapshots that nodes have of a partition: the one with the most witnesses first, and among
// equals the newest.
func (b *rebuild) candidates(ctx context.Context, nodes []*reported, p int) (all []candidate) {
	for _, same := range bySnapshot(nodes, p) {
		c := candidate{same: same, witnesses: same}
		if p < b.partitions() && len(all) > 0 { // The control topic has no tail.
			c.witnesses = slices.Concat(same, olderWitnesses(ctx, same, all, p))
		}
		all = slices.Insert(all, 0, c)
		slices.SortStableFunc(all, func(x, y candidate) int { return len(y.witnesses) - len(x.witnesses) })
	}
	return all
}

// olderWitnesses finds the older candidates from which the tail of a node in same leads to that node's snapshot. It
// returns the witnesses of the one that has the most.
func olderWitnesses(ctx context.Context, same []*reported, older []candidate, index int) (witnesses []*reported) {
	p := dsv.Partition(index)
	for _, n := range same {
		var tail *state.Tail
		err := n.withinBudget(ctx, func(ctx context.Context) error {
			tail = new(state.Tail)
			return n.source.Rows(ctx, recovery.Tail, p, tail.Add)
		})
		if err != nil {
			continue
		}
		leadsHere := func(from *reported) bool { return from.reaches(ctx, p, tail, n.Starts[index]) }
		for _, c := range older {
			if len(c.witnesses) > len(witnesses) && slices.ContainsFunc(c.same, leadsHere) {
				witnesses = c.witnesses
			}
		}
	}
	return witnesses
}

// reaches reports whether replaying the records of tail on the node's snapshot gives the snapshot at goal.
func (n *reported) reaches(ctx context.Context, p dsv.Partition, tail *state.Tail, goal meta.LogStart) bool {
	records := tail.Between(p, n.Generation, n.Starts[p].Next, goal.Next)
	if records == nil {
		return false
	}
	st := badger.OpenMemory()
	defer func() { _ = st.Close() }()
	if copySnapshot(ctx, st, p, n) != nil || state.Replay(ctx, st, records) != nil {
		return false
	}
	reached, err := snapshotIDIn(ctx, st, p)
	return err == nil && reached == goal
}

// copySnapshot writes the snapshot of a partition that all of same have into st.
func copySnapshot(ctx context.Context, st store.Store, p dsv.Partition, same ...*reported) error {
	return readSnapshot(ctx, same, p, func(chunk *metapb.Chunk) error { return state.AddChunk(ctx, st, p, chunk) })
}

// snapshotIDIn returns the offset and the checksum of a partition in st.
func snapshotIDIn(ctx context.Context, st store.Store, p dsv.Partition) (snapshotID meta.LogStart, err error) {
	err = store.View(ctx, st, func(tx store.Txn) (err error) {
		snapshotID, err = state.LogStartOf(tx, p)
		return err
	})
	return snapshotID, err
}

// proven returns the best of all candidates, and whether it is proven without trusting any node. Only holders count as
// witnesses, since they have the shards and writes need them. A candidate is proven in one of these ways:
//
//   - k holders have it, and no k holders share a later snapshot, as they can among seven.
//   - It has k witnesses, and no other node has got as far as the k-th on another way. Its last records may come from a
//     liar, who can omit true ones or reorder them.
//   - It has fewer witnesses, but all nodes are among them.
func (b *rebuild) proven(all []candidate, nodes []*reported, conf meta.Config, p int) (best candidate, ok bool) {
	if len(all) == 0 {
		return candidate{}, false
	}
	k := b.quorum().K
	hasKWitnesses := func(c candidate) bool { return countHolders(c.witnesses, conf, p) >= k }
	best = all[max(0, slices.IndexFunc(all, hasKWitnesses))]

	sharedByK := func(c candidate) bool { return countHolders(c.same, conf, p) >= k }
	overtaken := slices.ContainsFunc(all, func(c candidate) bool {
		return sharedByK(c) && c.same[0].Starts[p].Next > best.same[0].Starts[p].Next
	})
	if sharedByK(best) && !overtaken {
		return best, true
	}
	holders := filter(best.witnesses, func(n *reported) bool { return n.holds(conf, p) })
	contested := slices.ContainsFunc(without(nodes, best.witnesses), func(n *reported) bool {
		return len(holders) < k || n.Starts[p].Next >= holders[k-1].Starts[p].Next
	})
	return best, !contested
}

// errUnproven lists how far each node has read a partition, and asks the operator whom to trust.
func (b *rebuild) errUnproven(nodes []*reported, p int) error {
	text := fmt.Sprintf("the nodes have different states of %s, and it cannot be verified which is right. Kafka may have lost records, "+
		"or a node is compromised:", b.partitionName(p))
	for _, same := range bySnapshot(nodes, p) {
		text += fmt.Sprintf("\n  %s has read up to offset %d", ids(same), same[0].Starts[p].Next-1)
	}
	text += "\nStart more nodes and run this again. If no more can be started, name all those that you trust with --trust NODE,NODE: " +
		"see docs/runbooks/log-lost.md#if-the-command-refuses"
	return dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, text)
}
