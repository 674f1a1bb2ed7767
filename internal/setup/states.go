package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/rescue"
)

// answered are the nodes that have told what they have.
func (r *run) answered(nodes []*reported) []*reported {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *reported) bool {
		return n.err != nil || len(n.Configs) == 0 || !n.Follows && len(n.Places) != r.t.Log.Partitions+1
	})
}

// states returns what the new log begins with: the state of each partition, the control topic last,
// and the nodes that have it. restored tells that it comes from backups.
func (r *run) states(nodes []*reported, newest bool) (places []meta.Place, from [][]*reported, restored bool, err error) {
	have := r.answered(nodes)
	if len(have) == 0 {
		return nil, nil, false, dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "no node has told its state: start the nodes, and unseal them, then run this again")
	}
	if end := r.ended(have); end != nil {
		for _, n := range have {
			if !slices.Contains(end, n) {
				r.say("%s  has not read the closed log to its end, or tells something else of it: what it has does not count", n.ID)
			}
		}
		places, from, err = r.newestStates(end, have, 0, newest)
		return places, from, false, err
	}
	if there := r.following(nodes); len(there) > 0 {
		todo := "If it is to be made anew all the same, add --close"
		if _, now, err := newestChain(have, r.t.Cluster.ID); err == nil && now.Closed {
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
	places, from, err = r.newestStates(own, own, len(nodes)-len(own), newest)
	return places, from, false, err
}

// ended returns the nodes that have read a closed log to its end and report the same state. It returns
// nil if they are fewer than k, or if there is a later log. It also returns nil if k nodes have
// records that the log has lost, because only then can others know more.
func (r *run) ended(nodes []*reported) []*reported {
	_, now, err := newestChain(nodes, r.t.Cluster.ID)
	if err != nil || !now.Closed {
		return nil
	}
	for p := range r.t.Log.Partitions + 1 {
		if know := slices.DeleteFunc(slices.Clone(nodes), func(n *reported) bool { return !slices.Contains(n.Damaged, p) }); owners(know, now, p) >= r.t.Quorum.K {
			return nil
		}
	}
	for _, n := range nodes {
		same := slices.DeleteFunc(slices.Clone(nodes), func(o *reported) bool { return !o.Ended || o.Restored || !slices.Equal(o.Places, n.Places) })
		if len(same) >= r.t.Quorum.K {
			return same
		}
	}
	return nil
}

// newestStates returns the newest state of each partition, the control topic last, and the nodes that have it.
// Only the states of nodes count; all also has the others that have answered. silent is how many more may have a newer one.
func (r *run) newestStates(nodes, all []*reported, silent int, newest bool) (places []meta.Place, from [][]*reported, err error) {
	q := r.t.Quorum.Quorum()
	var few, open []string
	nothing := "nothing is lost"
	_, now, err := newestChain(nodes, r.t.Cluster.ID)
	for p := range r.t.Log.Partitions + 1 {
		same, name := newestOf(sameHistory(nodes, now, p, q.K), p, 1), replica.Name(r.partition(p))
		if len(same) < q.K {
			few = append(few, fmt.Sprintf("only %s has the newest state of %s, so nothing proves it", ids(same), name))
			if p == r.t.Log.Partitions { // with settings of its own, a node could make itself an administrator
				most, err := mostHave(nodes, p, q.K)
				if err != nil {
					return nil, nil, err
				}
				if !slices.Equal(most, same) {
					nothing = "nothing else is lost"
					few = append(few, "so older settings will count, and a token that was revoked last may count again")
					if newest {
						r.say("the newest settings, which only %s has, do not count: look through dsvctl token list", ids(same))
					}
				}
				same = most
			}
		}
		if others := aside(all, p, same[0].Places[p]); len(others) > 0 {
			nothing = "nothing else is lost"
			r.say("may be lost: changes in %s that %s has applied, and that the log has lost", name, ids(others))
		}
		if others := aside(nodes, p, same[0].Places[p]); len(others) > 0 {
			few = append(few, fmt.Sprintf("%s has changes in %s that the log has lost and the others do not know: they will be lost", ids(others), name))
		}
		if p == r.t.Log.Partitions && slices.Contains(same[0].Damaged, p) && len(same) < len(all) {
			nothing = "nothing else is lost"
			r.say("may be lost: tokens that were made or revoked after the settings were damaged. Look through dsvctl token list")
		}
		staged := same
		if owners(same, now, p) <= q.N-q.W { // w others may have stored a write
			staged = nodes
		}
		for _, n := range staged {
			for _, path := range n.Undecided {
				if ns, _, _ := strings.Cut(path, ":"); p < r.t.Log.Partitions && partitionOf(ns, r.t.Log.Partitions) == dsv.Partition(p) {
					open = append(open, path)
				}
			}
		}
		places, from = append(places, same[0].Places[p]), append(from, same)
	}
	if silent > 0 {
		few = append(few, fmt.Sprintf("%d of %d nodes have not told their state: they may know of newer changes, and of tokens that were revoked", silent, len(r.t.Nodes)))
	}
	if len(few) > 0 && !newest {
		todo := "Start all nodes and run this again. If some can never start, add --newest: the newest state of the others counts then, and what only those know is lost. Stop a node first that may be in foreign hands"
		if silent == 0 {
			todo = "All nodes have answered, and it is like this when the log was lost under writes. If none of the nodes named here may be in foreign hands, add --newest: then " + nothing
		}
		return nil, nil, dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf("this may not be the newest state:\n  %s\n%s", strings.Join(few, "\n  "), todo))
	}
	whole := err == nil && now.Closed && !slices.ContainsFunc(all, func(n *reported) bool { return len(n.Damaged) > 0 }) // then these nodes have all that ever took effect
	slices.Sort(open)
	for _, path := range slices.Compact(open) {
		if whole {
			r.say("took no effect: a change of %s that was under way when the log was closed", path)
		} else {
			r.say("may be lost: a change of %s that was under way when the log ended", path)
		}
	}
	if silent > 0 {
		r.say("more may be lost: %d nodes have not told their state", silent)
	} else if unheard := r.unheard(all); unheard != "" && now.Closed {
		r.say("all that the log had is kept. Only if Kafka has lost records, %s may know more", unheard)
	} else if len(open) == 0 || whole {
		r.say("%s", nothing)
	}
	return places, from, nil
}

// sameHistory returns the nodes that share one history of a partition. If the log has lost records, some nodes have
// applied the lost records and others the records written in their place, so their offsets cannot be compared. The
// lost history counts if k owners (or all nodes) have it, for then no write was acknowledged in its place; otherwise the log's history counts.
func sameHistory(nodes []*reported, now meta.Config, p, k int) (line []*reported) {
	var damaged []*reported
	for _, n := range nodes {
		if slices.Contains(n.Damaged, p) {
			damaged = append(damaged, n)
		} else {
			line = append(line, n)
		}
	}
	if owners(damaged, now, p) >= k || len(line) == 0 {
		return damaged
	}
	return line
}

// owners counts the nodes that own a partition. All count for the control topic.
func owners(nodes []*reported, now meta.Config, p int) (count int) {
	for _, n := range nodes {
		if p >= len(now.Owners) || slices.Contains(now.Owners[p], n.ID) {
			count++
		}
	}
	return count
}

// aside returns the nodes that have applied lost records of a partition which the state that is taken may lack.
// If that state has the lost records, too, a node at an earlier place is merely behind.
func aside(nodes []*reported, p int, taken meta.Place) []*reported {
	damaged := slices.DeleteFunc(slices.Clone(nodes), func(n *reported) bool { return !slices.Contains(n.Damaged, p) || p >= len(n.Places) })
	has := slices.ContainsFunc(damaged, func(n *reported) bool { return n.Places[p] == taken })
	return slices.DeleteFunc(damaged, func(n *reported) bool { return n.Places[p] == taken || has && n.Places[p].Next < taken.Next })
}

// unheard names the nodes that have told no state.
func (r *run) unheard(answered []*reported) string {
	var names []string
	for _, t := range r.t.Nodes {
		if !slices.ContainsFunc(answered, func(n *reported) bool { return n.ID == t.ID && !n.Follows }) {
			names = append(names, string(t.ID))
		}
	}
	return strings.Join(names, ", ")
}

// partition is the one at an index of rescue.Report.Places.
func (r *run) partition(i int) dsv.Partition {
	if i == r.t.Log.Partitions {
		return commitlog.Control
	}
	return dsv.Partition(i)
}

// listTime bounds the work of listLost: writes wait meanwhile.
const listTime = time.Minute

// listLost names the secrets that differ between the chosen states and the nodes that aside returns.
func (r *run) listLost(ctx context.Context, nodes []*reported, places []meta.Place, from [][]*reported) {
	ctx, cancel := context.WithTimeout(ctx, listTime)
	defer cancel()
	for p := range r.t.Log.Partitions {
		others := aside(nodes, p, places[p])
		if len(others) == 0 {
			continue
		}
		var diff meta.Diff
		err := from[p][0].state(ctx, dsv.Partition(p), diff.Base)
		for _, n := range others {
			if err == nil {
				err = n.state(ctx, dsv.Partition(p), diff.Other)
			}
		}
		for _, path := range diff.Paths() {
			r.say("may be lost: a change of %s", path)
		}
		if err != nil {
			r.say("the list for partition %d is not complete: %v", p, err)
		}
	}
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
	rest := newestOf(slices.DeleteFunc(slices.Clone(nodes), func(n *reported) bool { return slices.Contains(most, n) }), p, k)
	if len(most) < k && len(rest) == len(most) {
		return nil, dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf("%s has other settings than %s, and a node in foreign hands could make itself an administrator with them. "+
			"Start more nodes, or stop those that you trust least, and run this again", ids(most), ids(rest)))
	}
	return most, nil
}

// commonStates returns, for nodes that were made from backups, the newest state whose secrets k
// owners have shards of: the others are older.
func (r *run) commonStates(nodes []*reported) (places []meta.Place, from [][]*reported, err error) {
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

func partitionOf(ns string, partitions int) dsv.Partition {
	n, err := dsv.ParseNamespace(ns)
	if err != nil {
		return commitlog.Control
	}
	return meta.PartitionOf(n, partitions)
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
func (r *run) sameLog(have []*reported) error {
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
