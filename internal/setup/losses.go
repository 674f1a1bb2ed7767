package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/rescue"
)

const (
	compareTime = 2 * time.Minute // for the states of one partition: writes wait meanwhile
	maxLosses   = 100_000         // that are named of one state: a node can make up any number
)

// losses is what is lost if one state of a partition is taken.
type losses struct {
	rivals  []*reported // they have changes that it lacks
	changes []string    // these changes, and what could not be compared
}

// compare reads each other state that nodes have of a partition, and finds the changes that the state of have lacks.
func (r *Runner) compare(ctx context.Context, have, nodes []*reported, i int) (l losses) {
	base := have[0]
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(r.hurry, compareTime))
	defer cancel()
	defer func() {
		if ctx.Err() != nil {
			r.hurry = compareTime / 12
		}
	}()
	p := rescue.PartitionAt(i, r.t.Log.Partitions)
	nodes = those(nodes, func(n *reported) bool { return n.Places[i] != base.Places[i] })
	if len(nodes) == 0 {
		return losses{}
	}
	var d interface {
		Base(*metapb.State)
		Lacks(*metapb.State) []string
	} = new(meta.Diff)
	if i == r.t.Log.Partitions {
		d = tokenDiff{}
	}
	var noBase error
	for _, base = range have { // one that sends it whole is enough
		if noBase = base.state(ctx, p, func(piece *metapb.State) error { d.Base(piece); return nil }); noBase == nil {
			break
		}
	}
	for len(nodes) > 0 {
		same, err := newestOf(nodes, i, 1), noBase
		nodes = without(nodes, same)
		var names []string
		for _, n := range same {
			if noBase == nil && (n == same[0] || err != nil) { // one that sends it whole is enough
				err = n.state(ctx, p, func(piece *metapb.State) error {
					if names = append(names, d.Lacks(piece)...); len(names) > maxLosses {
						return errors.New("too many differ")
					}
					return nil
				})
			}
		}
		if err != nil {
			l.changes = append(l.changes, fmt.Sprintf("changes in %s that %s has. It could not be compared with %s: %v", replica.Name(p), ids(same), base.ID, err))
		}
		for _, name := range names {
			l.changes = append(l.changes, "a change of "+name)
		}
		if same[0].Places[i].Next == 0 { // outvoted: it may have acknowledged these, but its state is never taken
			continue
		}
		if names != nil {
			l.rivals = append(l.rivals, same...)
		} else if behind := slices.Contains(base.Damaged, i) && same[0].Places[i].Next < base.Places[i].Next; err != nil && !behind { // their word must do
			l.rivals = append(l.rivals, damagedIn(same, i)...)
		}
	}
	l.changes = slices.Compact(slices.Sorted(slices.Values(l.changes)))
	return l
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
