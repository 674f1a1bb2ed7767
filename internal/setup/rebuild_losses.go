package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/state"
)

// maxLosses is how many changes are named of one state: a node can make up any number.
const maxLosses = 100_000

// losses is what is lost if one state of a partition is taken.
type losses struct {
	rivals  []*reported // they have changes that it lacks, or could not be compared
	changes []string    // these changes, and what could not be compared
}

// readState calls each with the pieces of a state that all of same have reported. It asks one after the other, in the
// time that it has left, until one has sent all.
func readState(ctx context.Context, same []*reported, p dsv.Partition, each func(*metapb.State) error) (err error) {
	for _, n := range same {
		if err = n.timed(ctx, func(ctx context.Context) error { return n.state(ctx, p, each) }); err == nil {
			break
		}
	}
	return err
}

// compare reads the states that nodes have of a partition, and finds the changes that c lacks.
func (r *Runner) compare(ctx context.Context, c candidate, nodes []*reported, i int) (l losses) {
	base, p := c.same[0], recovery.PartitionAt(i, r.t.Log.Partitions)
	if nodes = those(without(nodes, c.witnesses), func(n *reported) bool { return n.Places[i] != base.Places[i] }); len(nodes) == 0 {
		return losses{}
	}
	var d interface {
		Base(*metapb.State)
		Lacks(*metapb.State) []string
	} = new(meta.Diff)
	if i == r.t.Log.Partitions {
		d = tokenDiff{}
	}
	noBase := readState(ctx, c.same, p, func(piece *metapb.State) error { d.Base(piece); return nil })
	for _, same := range byState(nodes, i) {
		names, err := []string(nil), noBase
		if err == nil {
			err = readState(ctx, same, p, func(piece *metapb.State) error {
				if names = append(names, d.Lacks(piece)...); len(names) > maxLosses {
					return errors.New("too many differ")
				}
				return nil
			})
		}
		if err != nil {
			l.changes = append(l.changes, fmt.Sprintf("changes in %s that %s has. It could not be compared with %s: %v", state.PartitionName(p), ids(same), base.ID, err))
		}
		for _, name := range names {
			l.changes = append(l.changes, "a change of "+name)
		}
		if len(names) > 0 || err != nil {
			l.rivals = append(l.rivals, same...)
		}
	}
	l.changes = sortedSet(l.changes)
	return l
}

// shortage is what nodes tell of the shards of one state.
type shortage struct {
	shardless []string // secrets with a version of which fewer than k have a shard
	unsure    []string // what may be lost if one of them lies, or could not be looked at
}

// countShards asks nodes for their shards of the versions in c. It does so only if they come from backups, or if some
// have taken another way: a node drops a staged shard once its log has gone on without the write.
func (r *Runner) countShards(ctx context.Context, c candidate, nodes []*reported, now meta.Config, i int) (s shortage) {
	k, p, restored := r.t.Quorum.K, dsv.Partition(i), c.same[0].Restored
	if i == r.t.Log.Partitions || owners(nodes, now, i) < k || len(without(nodes, c.witnesses)) == 0 && !restored {
		return s
	}
	var kept meta.Kept
	if err := readState(ctx, c.same, p, kept.Add); err != nil {
		s.unsure = append(s.unsure, fmt.Sprintf("versions in %s, whose shards could not be counted: %v", state.PartitionName(p), err))
	}
	holders := map[string][]*reported{} // by share set
	for _, n := range nodes {
		note := func(piece *metapb.State) error {
			for _, row := range piece.GetRows() {
				if set := string(row.GetKey()); kept.Sets[set] != (dsv.Path{}) && !slices.Contains(holders[set], n) {
					holders[set] = append(holders[set], n)
				}
			}
			return nil
		}
		if err := n.timed(ctx, func(ctx context.Context) error { return n.source.Rows(ctx, recovery.Shards, p, note) }); err != nil {
			r.say("%s  has not told its shards of %s: %v", n.ID, state.PartitionName(p), err)
		}
	}
	for set, path := range kept.Sets {
		switch have := owners(holders[set], now, i); {
		case have < k:
			s.shardless = append(s.shardless, path.String())
		case have == k && owners(nodes, now, i) > k && owners(those(holders[set], r.trusts), now, i) < k && !restored: // a restore can be repeated
			s.unsure = append(s.unsure, fmt.Sprintf("a version of %s, if one of %s lies: no other node has a shard of it", path, ids(holders[set])))
		}
	}
	return shortage{sortedSet(s.shardless), sortedSet(s.unsure)}
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// tokenDiff is meta.Diff for the settings. It has the keys of the base's rows.
type tokenDiff map[string]bool

func (d tokenDiff) Base(piece *metapb.State) {
	for _, r := range piece.GetRows() {
		d[string(r.GetKey())] = true
	}
}

func (d tokenDiff) Lacks(piece *metapb.State) (names []string) {
	for _, r := range piece.GetRows() {
		id, ok := control.ActiveTokenID(r.GetKey())
		if !ok {
			id, ok = control.RevokedTokenID(r.GetKey())
		}
		if ok && !d[string(r.GetKey())] && !d[string(control.RevokedTokenKey(id))] {
			names = append(names, fmt.Sprintf("the token %.40q", id))
		}
	}
	return names
}
