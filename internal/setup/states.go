package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/rescue"
)

// answered are the nodes that have told what they have.
func (r *Runner) answered(nodes []*reported) []*reported {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *reported) bool {
		return n.err != nil || len(n.Configs) == 0 || !n.Follows && len(n.Places) != r.t.Log.Partitions+1
	})
}

// states returns what the new log begins with: the state of each partition, the control topic last,
// and the nodes that have it. restored tells that it comes from backups.
func (r *Runner) states(ctx context.Context, nodes []*reported, newest bool) (places []meta.Place, from [][]*reported, restored bool, err error) {
	have := r.answered(nodes)
	if len(have) == 0 {
		return nil, nil, false, dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "no node has told its state: start the nodes, and unseal them, then run this again")
	}
	_, now, _ := newestChain(have, r.t.Cluster.ID) // closedChain tells of a fault
	closed := true
	for p := range r.t.Log.Partitions + 1 {
		closed = closed && r.ended(have, now, p) != nil
	}
	if closed {
		places, from, err = r.newestStates(ctx, nodes, have, newest)
		return places, from, false, err
	}
	if there := r.following(nodes); len(there) > 0 {
		todo := "If it is to be made anew all the same, add --close"
		if now.Closed {
			todo = "It is closed already: run this again when they have read it to its end, or stop those that stay behind, and add --newest"
		}
		return nil, nil, false, dsv.E(dsv.KindConflict, dsv.CodeExists, fmt.Sprintf("the log is there: %s read it, or will do so again once Kafka answers. Nothing was done, because what they write there would be lost. %s", ids(there), todo))
	}
	own := slices.DeleteFunc(slices.Clone(have), func(n *reported) bool { return n.Restored })
	if r.restoring && len(own) < r.t.Quorum.K { // fewer than k could lie
		if err := r.allBackups(have); err != nil && !newest {
			return nil, nil, false, err
		}
		places, from, err = r.commonStates(have)
		return places, from, true, err
	}
	if 2*len(own) <= len(have) { // else a node that lies could outvote the backups
		return nil, nil, false, conflict(r.Dir, "is not the directory of dsvctl restore with all its nodes/*/member.key, and the nodes come from backups")
	}
	for _, n := range nodes {
		if errors.Is(n.err, rescue.ErrNew) {
			r.say("%s  has an empty disk. If it had one before, is that only not mounted? What is newer there would be lost", n.ID)
		}
	}
	places, from, err = r.newestStates(ctx, nodes, own, newest)
	return places, from, false, err
}

// ended returns the nodes that have read a partition to the end of the closed log and report the same state. It
// returns nil if they are fewer than k. It also returns nil if k owners have records that the log has lost,
// because only then can others know more.
func (r *Runner) ended(nodes []*reported, now meta.Config, p int) []*reported {
	if owners(damagedIn(nodes, p), now, p) >= r.t.Quorum.K {
		return nil
	}
	nodes = those(nodes, func(n *reported) bool {
		return slices.Contains(n.Ended, p) && !n.Follows && !n.Restored && n.Generation == now.Generation
	})
	if same := newestOf(nodes, p, r.t.Quorum.K); len(same) >= r.t.Quorum.K {
		return same
	}
	return nil
}

// choice is the state of a partition that the new log is to begin with.
type choice struct {
	same   []*reported // the nodes that have it
	closed bool        // it is what k nodes have at the end of the closed log
	newer  []*reported // they have newer settings, which do not count
	losses
}

// stateOf finds the newest state of a partition, and what others have beyond it.
func (r *Runner) stateOf(ctx context.Context, have []*reported, now meta.Config, p int) (c choice, err error) {
	k, control := r.t.Quorum.K, p == r.t.Log.Partitions
	own := those(have, func(n *reported) bool { return !n.Restored })
	line := sameHistory(own, now, p, k)
	c.same = r.ended(have, now, p)
	if c.closed = c.same != nil; !c.closed {
		c.same = newestOf(line, p, 1)
	}
	if first := c.same; control && len(first) < k { // with settings of its own, a node could make itself an administrator
		if c.same, err = mostHave(own, p, k); err != nil {
			return c, err
		}
		if !slices.Equal(c.same, first) {
			c.newer = first
		}
	}
	for {
		// A node that restarts forgets that the log has lost records. So only the rows tell whether a
		// higher offset is of the same history. If k owners have changes that it lacks, theirs counts.
		c.losses = r.compare(ctx, c.same, have, p)
		line = those(line, func(n *reported) bool { return slices.Contains(c.rivals, n) })
		if c.closed || control || owners(c.same, now, p) >= k || owners(line, now, p) < k {
			return c, nil
		}
		c.same = newestOf(line, p, 1)
	}
}

// newestStates returns the newest state of each partition, the control topic last, and the nodes that have it.
// It says what may be lost. have are those of nodes whose word counts.
func (r *Runner) newestStates(ctx context.Context, nodes, have []*reported, newest bool) (places []meta.Place, from [][]*reported, err error) {
	q := r.t.Quorum.Quorum()
	have = those(have, func(n *reported) bool { return !n.Follows })
	_, now, _ := newestChain(have, r.t.Cluster.ID)
	var doubts, unproven []string // why it takes --newest, and what is said with it
	nothing, silent := "nothing is lost", 0
	lost := func(format string, a ...any) {
		nothing = "nothing else is lost"
		r.say("may be lost: "+format, a...)
	}
	for p := range r.t.Log.Partitions + 1 {
		c, err := r.stateOf(ctx, have, now, p)
		if err != nil {
			return nil, nil, err
		}
		places, from = append(places, c.same[0].Places[p]), append(from, c.same)
		name := replica.Name(rescue.PartitionAt(p, r.t.Log.Partitions))
		if !c.closed {
			silent = len(nodes) - len(have)
		} else if others := without(have, c.same); len(others) > 0 {
			r.say("%s  has not read %s to the end of the closed log, or tells something else of it: what it has does not count", ids(others), name)
		}
		if len(c.same) < q.K {
			doubts = append(doubts, fmt.Sprintf("only %s has the newest state of %s, so nothing proves it", ids(c.same), name))
			unproven = append(unproven, fmt.Sprintf("%s rests on the word of %s alone", name, ids(c.same)))
		}
		if c.newer != nil {
			doubts = append(doubts, fmt.Sprintf("only %s has the newest settings, so older ones will count, and a token that was revoked last may count again", ids(c.newer)))
			lost("the newest settings, which only %s has. Look through dsvctl token list", ids(c.newer))
		}
		if c.rivals != nil {
			lost("changes in %s that %s has applied, and that the state of %s lacks", name, ids(c.rivals), ids(c.same))
		}
		if c.rivals != nil && (!c.closed || owners(c.rivals, now, p) >= q.K) {
			doubts = append(doubts, fmt.Sprintf("%s has changes in %s that %s does not know: they will be lost", ids(c.rivals), name, ids(c.same)))
		}
		for _, what := range c.changes {
			lost("%s", what)
		}
		if p == r.t.Log.Partitions && slices.Contains(c.same[0].Damaged, p) && len(c.same) < len(have) {
			lost("tokens that were made or revoked after the settings were damaged. Look through dsvctl token list")
		}
		staged := c.same
		if !c.closed && owners(c.same, now, p) <= q.N-q.W { // w others may have stored a write
			staged = have
		}
		for _, path := range r.undecided(staged, p) {
			if c.closed && c.changes == nil && c.rivals == nil { // these nodes have all that ever took effect
				r.say("took no effect: a change of %s that was under way when the log was closed", path)
			} else {
				lost("a change of %s that was under way when the log ended", path)
			}
		}
	}
	todo := "All nodes have answered, and it is like this when the log was lost under writes. If none of the nodes named here may be in foreign hands, add --newest: then " + nothing
	if silent > 0 {
		doubts = append(doubts, fmt.Sprintf("%d of %d nodes have not told their state: they may know of newer changes, and of tokens that were revoked", silent, len(nodes)))
		todo = "Start all nodes and run this again. If some can never start, add --newest: the newest state of the others counts then, and what only those know is lost. Stop a node first that may be in foreign hands"
	}
	if len(doubts) > 0 && !newest {
		return nil, nil, dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf("this may not be the newest state:\n  %s\n%s", strings.Join(doubts, "\n  "), todo))
	}
	if unproven != nil {
		r.say("%s", strings.Join(unproven, "\n"))
		nothing = "if that word is true, " + nothing
	}
	switch unheard := without(nodes, have); {
	case silent > 0:
		r.say("more may be lost: %d nodes have not told their state", silent)
	case len(unheard) > 0:
		r.say("all that the log had is kept. Only if Kafka has lost records, %s may know more", ids(unheard))
	default:
		r.say("%s", nothing)
	}
	return places, from, nil
}

// undecided returns the secrets of a partition with a change that one of nodes has staged, and knows no more of.
func (r *Runner) undecided(nodes []*reported, p int) (paths []string) {
	for _, n := range nodes {
		for _, path := range n.Undecided {
			ns, key, _ := strings.Cut(path, ":")
			if at, err := dsv.ParsePath(ns, key); err == nil && int(meta.PartitionOf(at.NS, r.t.Log.Partitions)) == p {
				paths = append(paths, path)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(paths)))
}

// sameHistory returns the nodes that share one history of a partition. If the log has lost records, some nodes have
// applied the lost records and others the records written in their place, so their offsets cannot be compared. The
// lost history counts if k owners (or all nodes) have it, for then no write was acknowledged in its place; otherwise the log's history counts.
func sameHistory(nodes []*reported, now meta.Config, p, k int) (line []*reported) {
	damaged := damagedIn(nodes, p)
	line = without(nodes, damaged)
	if owners(damaged, now, p) >= k || len(line) == 0 {
		return damaged
	}
	return line
}

// owners counts the nodes that own a partition. All count for the control topic.
func owners(nodes []*reported, now meta.Config, p int) int {
	return len(those(nodes, func(n *reported) bool { return p >= len(now.Owners) || slices.Contains(now.Owners[p], n.ID) }))
}

// newestOf returns the nodes with the newest state of a partition that least nodes or more share. If there is no
// such state, it takes the state that most nodes share. At the same offset, more nodes win.
func newestOf(nodes []*reported, p, least int) (best []*reported) {
	for _, n := range nodes {
		same := slices.DeleteFunc(slices.Clone(nodes), func(o *reported) bool { return o.Places[p] != n.Places[p] || o != n && o.Places[p].Next == 0 }) // 0: outvoted
		if best == nil || cmp.Or(cmp.Compare(min(len(same), least), min(len(best), least)), cmp.Compare(n.Places[p].Next, best[0].Places[p].Next), cmp.Compare(len(same), len(best))) > 0 {
			best = same
		}
	}
	return best
}

// mostHave returns the nodes whose settings count: the newest settings that k nodes share, or else the
// settings that most nodes share. A tie below k is an error.
func mostHave(nodes []*reported, p, k int) ([]*reported, error) {
	most := newestOf(nodes, p, k)
	rest := newestOf(without(nodes, most), p, k)
	if len(most) < k && len(rest) == len(most) {
		return nil, dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf("%s has other settings than %s, and a node in foreign hands could make itself an administrator with them. "+
			"Start more nodes, or stop those that you trust least, and run this again", ids(most), ids(rest)))
	}
	return most, nil
}

// commonStates returns, for nodes that were made from backups, the newest state whose secrets k
// owners have shards of: the others are older.
func (r *Runner) commonStates(nodes []*reported) (places []meta.Place, from [][]*reported, err error) {
	_, now, _ := newestChain(nodes, r.t.Cluster.ID) // rebuild has judged it
	k := r.t.Quorum.K
	for p := range r.t.Log.Partitions + 1 {
		own := slices.DeleteFunc(slices.Clone(nodes), func(n *reported) bool { return owners([]*reported{n}, now, p) == 0 })
		if len(own) < k {
			return nil, nil, dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, fmt.Sprintf("%d owners of some secrets have told the state of their backup, and it takes %d: start them, and unseal them, then run this again", len(own), k))
		}
		slices.SortFunc(own, func(a, b *reported) int { return cmp.Compare(b.Places[p].Next, a.Places[p].Next) })
		at := own[k-1].Places[p].Next
		same := newestOf(slices.DeleteFunc(slices.Clone(nodes), func(n *reported) bool { return n.Places[p].Next != at }), p, 1)
		places, from = append(places, same[0].Places[p]), append(from, same)
		if p < r.t.Log.Partitions {
			r.say("partition %d is as in the backup of %s", p, ids(same))
		} else {
			r.say("the settings are as in the backup of %s", ids(same))
		}
	}
	return places, from, nil
}

// those returns the nodes for which is holds.
func those(nodes []*reported, is func(*reported) bool) []*reported {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *reported) bool { return !is(n) })
}

func without(nodes, some []*reported) []*reported {
	return those(nodes, func(n *reported) bool { return !slices.Contains(some, n) })
}

// damagedIn returns the nodes that have applied records of a partition which the log has lost.
func damagedIn(nodes []*reported, p int) []*reported {
	return those(nodes, func(n *reported) bool { return slices.Contains(n.Damaged, p) })
}

func ids(nodes []*reported) string {
	var names []string
	for _, n := range nodes {
		names = append(names, string(n.ID))
	}
	return strings.Join(names, ", ")
}

// sameLog refuses if some nodes tell of a log that may never have been complete. A run that broke off leaves the signed
// CONFIG of its log where any node can read it. So such a CONFIG counts only if this directory has seen that log
// complete, or if k nodes, or all that answer, have it. Else nothing says which side is right.
func (r *Runner) sameLog(have []*reported) error {
	_, known, err := r.known()
	logOf := func(n *reported) int {
		_, own, _ := meta.ReadChain(n.Configs, r.t.Cluster.ID)
		return own.Generation
	}
	have = slices.Clone(have)
	slices.SortStableFunc(have, func(a, b *reported) int { return logOf(b) - logOf(a) })
	ahead := 0
	for ahead < len(have) && logOf(have[ahead]) > max(known.Generation, logOf(have[min(r.t.Quorum.K, len(have))-1])) {
		ahead++
	}
	if err != nil || ahead == 0 {
		return err
	}
	return dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf("%s tells of a later log than %s and this directory. If that log was ever in use, start more nodes that have followed it, "+
		"or stop those that have not. If it was not, %[1]s may be in foreign hands: stop it. Then run this again", ids(have[:ahead]), ids(have[ahead:])))
}
