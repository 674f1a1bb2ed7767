package setup

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
)

// candidate is a state that some nodes have of a partition. Its witnesses are these nodes, and those from whose states
// records lead to it. If one witness is honest, the state has nothing that the log could not have had:
// whoever has the right to a record has signed it. The witnesses are in order, the newest first.
type candidate struct {
	same, witnesses []*reported
}

// byState groups nodes by their state of a partition, the oldest state first.
func byState(nodes []*reported, p int) (groups [][]*reported) {
	for len(nodes) > 0 {
		oldest := slices.MinFunc(nodes, func(a, b *reported) int { return cmp.Compare(a.Places[p].Next, b.Places[p].Next) })
		same := those(nodes, func(n *reported) bool { return n == oldest || n.Places[p] == oldest.Places[p] && n.Places[p].Next > 0 })
		groups, nodes = append(groups, same), without(nodes, same)
	}
	return groups
}

// candidates returns the states that nodes have of a partition: that with the most witnesses first, and of equals the newest.
func (r *Runner) candidates(ctx context.Context, nodes []*reported, p int) (all []candidate) {
	for _, same := range byState(nodes, p) {
		c := candidate{same, same}
		if p < r.t.Log.Partitions && len(all) > 0 { // the control topic has no tail
			c.witnesses = slices.Concat(same, leadTo(ctx, same, all, p))
		}
		all = slices.Insert(all, 0, c)
		slices.SortStableFunc(all, func(a, b candidate) int { return len(b.witnesses) - len(a.witnesses) })
	}
	return all
}

// leadTo returns the witnesses of the first older state from which the tail of a node of same leads to their state.
func leadTo(ctx context.Context, same []*reported, older []candidate, i int) (witnesses []*reported) {
	p := dsv.Partition(i)
	for _, n := range same {
		var tail *state.Tail
		if n.timed(ctx, func(ctx context.Context) error {
			tail = new(state.Tail)
			return n.source.Rows(ctx, recovery.Tail, p, tail.Add)
		}) != nil {
			continue
		}
		for _, c := range older {
			if len(c.witnesses) > len(witnesses) && slices.ContainsFunc(c.same, func(from *reported) bool { return from.reaches(ctx, p, tail, n.Places[i]) }) {
				witnesses = c.witnesses
			}
		}
	}
	return witnesses
}

// reaches reports whether the records of a tail lead from the state of this node to another.
func (n *reported) reaches(ctx context.Context, p dsv.Partition, tail *state.Tail, goal meta.Place) bool {
	records := tail.Between(p, n.Generation, n.Places[p].Next, goal.Next)
	if records == nil {
		return false
	}
	st := badger.OpenMemory()
	defer func() { _ = st.Close() }()
	if copyState(ctx, st, p, n) != nil || state.Replay(ctx, st, records) != nil {
		return false
	}
	at, err := placeIn(ctx, st, p)
	return err == nil && at == goal
}

// copyState writes into a store the state of a partition that all of same have.
func copyState(ctx context.Context, st store.Store, p dsv.Partition, same ...*reported) error {
	return readState(ctx, same, p, func(piece *metapb.State) error { return state.AddChunk(ctx, st, p, piece) })
}

func placeIn(ctx context.Context, st store.Store, p dsv.Partition) (at meta.Place, err error) {
	err = store.View(ctx, st, func(tx store.Txn) (err error) { at, err = state.Place(tx, p); return err })
	return at, err
}

// proven returns the candidate that needs nobody's word. Only owners count, since they have the shards and
// writes need them. It has k witnesses. Its last records may come from a liar, who can leave out true ones or change their order. So no other node
// may have got as far on another way. With fewer than k witnesses, all nodes must be among them. A state that k nodes share
// needs no more, unless k others share a later one, as they can among seven.
func (r *Runner) proven(all []candidate, nodes []*reported, now meta.Config, p int) (c candidate, ok bool) {
	if len(all) == 0 {
		return c, false
	}
	k := r.t.Quorum.K
	c = all[max(0, slices.IndexFunc(all, func(c candidate) bool { return owners(c.witnesses, now, p) >= k }))]
	passed := slices.ContainsFunc(all, func(o candidate) bool {
		return owners(o.same, now, p) >= k && o.same[0].Places[p].Next > c.same[0].Places[p].Next
	})
	own := those(c.witnesses, func(n *reported) bool { return n.owns(now, p) })
	return c, owners(c.same, now, p) >= k && !passed || !slices.ContainsFunc(without(nodes, c.witnesses), func(n *reported) bool {
		return len(own) < k || n.Places[p].Next >= own[k-1].Places[p].Next
	})
}

// closed reports whether k owners have read each partition to the end of the closed log.
func (r *Runner) closed(have []*reported) bool {
	_, now, _ := newestChain(have, r.t.Cluster.ID)
	for p := range r.t.Log.Partitions + 1 {
		if r.ended(have, now, p) == nil {
			return false
		}
	}
	return true
}

// errUnproven asks the operator for his word.
func (r *Runner) errUnproven(nodes []*reported, p int) error {
	text := fmt.Sprintf("the nodes have different states of %s, and nothing proves which is true. Kafka may have lost records, or a node is in foreign hands:", r.partitionName(p))
	for _, same := range byState(nodes, p) {
		text += fmt.Sprintf("\n  %s has read up to place %d", ids(same), same[0].Places[p].Next-1)
	}
	return dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, text+
		"\nStart more nodes and run this again. If all run that can, name all that you are sure of: --trust NODE,NODE. The furthest of them counts then, "+
		"unless it is of an earlier log than the others, or k nodes have changes that it lacks. In a move, a node may only have restarted with the new brokers too early: see \"Another Kafka\" in docs/OPERATIONS.md")
}

func (r *Runner) trusts(n *reported) bool { return slices.Contains(r.trust, string(n.ID)) }

func (r *Runner) partitionName(p int) string {
	return state.PartitionName(recovery.PartitionAt(p, r.t.Log.Partitions))
}

// catchUp mends the states of partitions in which the last log was lost before the nodes had read its first CONFIG.
// It adds the missed CONFIGs to a copy in st, which takes the place of the nodes in places and from.
func (l *newLog) catchUp(ctx context.Context, st store.Store, places []meta.Place, from [][]*reported) (err error) {
	for i, same := range from {
		if !slices.ContainsFunc(same, func(n *reported) bool { return n.Generation < l.now.Generation || slices.Contains(n.Unopened, i) }) {
			continue
		}
		p := recovery.PartitionAt(i, l.now.Partitions)
		if err = copyState(ctx, st, p, same...); err == nil {
			err = state.CatchUp(ctx, st, p, l.configs)
		}
		if err == nil {
			places[i], err = placeIn(ctx, st, p)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", state.PartitionName(p), err)
		}
		from[i] = []*reported{{Node: same[0].Node, Report: recovery.Report{Places: places}, source: &recovery.Source{Store: st}}}
	}
	return nil
}
