package setup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/rescue"
)

// maxLosses is how many changes are named of one state: a node can make up any number.
const maxLosses = 100_000

// losses is what is lost if one state of a partition is taken.
type losses struct {
	rivals  []*reported // they have changes that it lacks, or could not be compared
	changes []string    // these changes, and what could not be compared
	names   []string    // of the secrets or tokens with these changes
}

// fromOne calls read with one node of same after the other, until it succeeds. They have reported the same state.
func fromOne(same []*reported, read func(*reported) error) (err error) {
	for _, n := range same {
		if err = read(n); err == nil {
			break
		}
	}
	return err
}

// compare reads the states that nodes have of a partition, and finds the changes that c lacks.
func (r *Runner) compare(ctx context.Context, c candidate, nodes []*reported, i int) (l losses) {
	base, p := c.same[0], rescue.PartitionAt(i, r.t.Log.Partitions)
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
	noBase := fromOne(c.same, func(n *reported) error {
		return n.read(ctx, p, func(piece *metapb.State) error { d.Base(piece); return nil })
	})
	for _, same := range byState(nodes, i) {
		names, err := []string(nil), noBase
		if err == nil {
			err = fromOne(same, func(n *reported) error {
				return n.read(ctx, p, func(piece *metapb.State) error {
					if names = append(names, d.Lacks(piece)...); len(names) > maxLosses {
						return errors.New("too many differ")
					}
					return nil
				})
			})
		}
		if err != nil {
			l.changes = append(l.changes, fmt.Sprintf("changes in %s that %s has. It could not be compared with %s: %v", replica.Name(p), ids(same), base.ID, err))
		}
		for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
			l.changes, l.names = append(l.changes, "a change of "+name), append(l.names, name)
		}
		if !same[0].outvoted(i) && (len(names) > 0 || err != nil) { // an outvoted node may have acknowledged these, but its state is never taken
			l.rivals = append(l.rivals, same...)
		}
	}
	l.changes = slices.Compact(slices.Sorted(slices.Values(l.changes)))
	return l
}

// shardless returns the secrets with a change in c of which too few owners have shards. An owner that has not applied a
// write has its shard only while it is staged: it drops that once its log has gone on without the write.
// A witness may never have had it, and a node that is silent may never come back.
func (r *Runner) shardless(ctx context.Context, c candidate, nodes []*reported, now meta.Config, p int) (paths []string) {
	k, lack, holed := r.t.Quorum.K, map[string]int{}, 0
	if owners(c.same, now, p) >= k { // an owner can apply a write whose shard never came
		holed = owners(those(c.same, func(n *reported) bool { return n.Lacks > 0 }), now, p)
	}
	if p == r.t.Log.Partitions || owners(c.same, now, p)-holed >= k || len(without(nodes, c.witnesses)) == 0 {
		return nil
	}
	for _, same := range byState(without(nodes, c.same), p) {
		for _, path := range r.compare(ctx, candidate{same, same}, c.same, p).names {
			lack[path] += owners(those(same, func(n *reported) bool { return !slices.Contains(n.Undecided, path) }), now, p)
		}
	}
	maps.DeleteFunc(lack, func(_ string, n int) bool { return n == 0 || owners(nodes, now, p)-holed-n >= k })
	return slices.Sorted(maps.Keys(lack))
}

// tokenDiff is meta.Diff for the settings. It has the keys of the base's rows.
type tokenDiff map[string]bool

const removedToken = "dremoved-token:" // and its id: the key of a row that stays for ever

func (d tokenDiff) Base(piece *metapb.State) {
	for _, r := range piece.GetRows() {
		d[string(r.GetKey())] = true
	}
}

func (d tokenDiff) Lacks(piece *metapb.State) (names []string) {
	for _, r := range piece.GetRows() {
		id, ok := replica.TokenOfRow(r)
		if !ok {
			id, ok = strings.CutPrefix(string(r.GetKey()), removedToken)
		}
		if ok && !d[string(r.GetKey())] && !d[removedToken+id] {
			names = append(names, fmt.Sprintf("the token %.40q", id))
		}
	}
	return names
}
