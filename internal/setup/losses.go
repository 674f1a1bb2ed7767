package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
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
}

// differ finds the changes in one state that another, its base, lacks: see meta.Diff.
type differ interface {
	Base(*metapb.State)
	Lacks(*metapb.State) []string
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

// readBase gives the state of same to d as its base.
func readBase(ctx context.Context, d differ, same []*reported, p dsv.Partition) error {
	return fromOne(same, func(n *reported) error {
		return n.read(ctx, p, func(piece *metapb.State) error { d.Base(piece); return nil })
	})
}

// differences returns the names that find gives for the pieces of the state of same.
func differences(ctx context.Context, find func(*metapb.State) []string, same []*reported, p dsv.Partition) (names []string, err error) {
	err = fromOne(same, func(n *reported) error {
		names = nil
		return n.read(ctx, p, func(piece *metapb.State) error {
			if names = append(names, find(piece)...); len(names) > maxLosses {
				return errors.New("too many differ")
			}
			return nil
		})
	})
	return slices.Compact(names), err
}

// compare reads the states that nodes have of a partition, and finds the changes that c lacks.
func (r *Runner) compare(ctx context.Context, c candidate, nodes []*reported, i int) (l losses) {
	base, p := c.same[0], rescue.PartitionAt(i, r.t.Log.Partitions)
	if nodes = those(without(nodes, c.witnesses), func(n *reported) bool { return n.Places[i] != base.Places[i] }); len(nodes) == 0 {
		return losses{}
	}
	var d differ = new(meta.Diff)
	if i == r.t.Log.Partitions {
		d = tokenDiff{}
	}
	noBase := readBase(ctx, d, c.same, p)
	for _, same := range byState(nodes, i) {
		names, err := []string(nil), noBase
		if err == nil {
			names, err = differences(ctx, d.Lacks, same, p)
		}
		if err != nil {
			l.changes = append(l.changes, fmt.Sprintf("changes in %s that %s has. It could not be compared with %s: %v", replica.Name(p), ids(same), base.ID, err))
		}
		for _, name := range names {
			l.changes = append(l.changes, "a change of "+name)
		}
		if same[0].Places[i].Next > 0 && (len(names) > 0 || err != nil) { // 0: outvoted. It may have acknowledged these, but its state is never taken
			l.rivals = append(l.rivals, same...)
		}
	}
	l.changes = slices.Compact(slices.Sorted(slices.Values(l.changes)))
	return l
}

// contradictions returns the nodes whose backups of a partition cannot have followed from that of same, and says why.
func (r *Runner) contradictions(ctx context.Context, same, newer []*reported, i int) (against []*reported) {
	p, old := dsv.Partition(i), new(meta.Diff)
	newer = without(newer, same)
	if len(newer) == 0 || i == r.t.Log.Partitions { // of the settings, only tokens that k backups have are kept
		return nil
	}
	noOld := readBase(ctx, old, same, p)
	for _, others := range byState(newer, i) {
		var later meta.Diff
		omits, err1 := differences(ctx, func(piece *metapb.State) []string {
			later.Base(piece)
			return old.Omits(piece, same[0].Places[i].Next)
		}, others, p)
		invents, err2 := differences(ctx, func(piece *metapb.State) []string {
			return append(later.Lacks(piece), meta.Premature(piece, same[0].Places[i].Next)...)
		}, same, p)
		if err := cmp.Or(noOld, err1, err2); err != nil {
			r.say("the backups of %s and %s could not be compared: %v", ids(same), ids(others), err)
		} else if names := append(omits, invents...); len(names) > 0 {
			r.say("the backups of %s and %s contradict each other, first about %s: one of them may be forged", ids(same), ids(others), names[0])
		} else {
			continue
		}
		against = append(against, others...)
	}
	return against
}

// sayNewer names each secret that newer backups have otherwise than that of same, which is restored.
func (r *Runner) sayNewer(ctx context.Context, same, nodes []*reported, i int) {
	p, old, all := dsv.Partition(i), new(meta.Diff), []string(nil)
	newer := byState(those(nodes, func(n *reported) bool { return n.Places[i].Next > same[0].Places[i].Next }), i)
	if len(newer) == 0 {
		return
	}
	err := readBase(ctx, old, same, p)
	for _, others := range newer {
		names, fault := differences(ctx, func(piece *metapb.State) []string { return old.Omits(piece, math.MaxInt64) }, others, p)
		all, err = append(all, names...), cmp.Or(err, fault)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(all))) {
		r.say("only in newer backups, and so lost: a change of %s", name)
	}
	if err != nil {
		r.say("more may be lost, for the backups could not be compared: %v", err)
	}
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
