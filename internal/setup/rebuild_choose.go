package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/recovery"
)

const ifOffline = ". Only if the old topics cannot be mended: stop all writers, delete both topics of the old log, and run dsvctl log rebuild"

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
	for _, n := range have {
		for p := range n.Places {
			n.Places[p] = cmp.Or(n.Outvoted[p], n.Places[p])
		}
	}
	_, now, _ := newestChain(have, r.t.Cluster.ID) // closedChain tells of a fault
	if r.closed(have) {
		places, from, err = r.newestStates(ctx, nodes, have, newest)
		return places, from, false, err
	}
	if there := r.following(nodes); len(there) > 0 {
		todo := "If it is to be made anew all the same, add --close"
		if _, known, _ := r.known(); known.Closed && !now.Closed && now.Generation <= known.Generation {
			todo = "A command has begun to close it: run that one again, dsvctl log rebuild --close or log move, once the nodes read the log" + ifOffline
		} else if now.Closed {
			todo = "It is closed already, at some nodes at least: run dsvctl log rebuild --close or log move again. A node needs room on its disk to read the log to its end. Only if k others have done so, stop those that stay behind, and run dsvctl log rebuild --newest" + ifOffline
		}
		return nil, nil, false, dsv.E(dsv.KindConflict, dsv.CodeExists, fmt.Sprintf("the log is there: %s read it, or will do so again once Kafka answers. No new log was made, because what they write there would be lost. %s", ids(there), todo))
	}
	own := slices.DeleteFunc(slices.Clone(have), func(n *reported) bool { return n.Restored })
	if r.restoring && len(own) < r.t.Quorum.K { // fewer than k could lie
		if err := r.allBackups(have); err != nil && !newest {
			return nil, nil, false, err
		}
		places, from, err = r.commonStates(ctx, have, newest)
		return places, from, true, err
	}
	if 2*len(own) <= len(have) { // else a node that lies could outvote the backups
		return nil, nil, false, r.errNoRestore()
	}
	for _, n := range nodes {
		if errors.Is(n.err, recovery.ErrNew) {
			r.say("%s  has an empty disk. Unless dsvctl keys rotate has done that: is its disk only not mounted? What is newer there would be lost", n.ID)
		}
	}
	places, from, err = r.newestStates(ctx, nodes, own, newest)
	return places, from, false, err
}

func (r *Runner) errNoRestore() error {
	return conflict(r.Dir, "is not the directory of dsvctl restore with all its nodes/*/member.key, and the nodes that answer come from backups. Start and unseal all others. If it is that directory, copy the member.key of each node back into it. Then run this again. "+
		"If it says the same, and no log was made yet, run the same dsvctl restore once more first. If a log was made, let the nodes read it; if it is lost, and no node has served since the restore, begin the restore again")
}

// ended returns the nodes that have read a partition to the end of the closed log and report the same state. It
// returns nil if fewer than k of them are owners. It also returns nil if k owners have records that the log has lost,
// because only then can others know more.
func (r *Runner) ended(nodes []*reported, now meta.Config, p int) []*reported {
	if owners(damagedIn(nodes, p), now, p) >= r.t.Quorum.K {
		return nil
	}
	nodes = those(nodes, func(n *reported) bool {
		return slices.Contains(n.Ended, p) && !n.Follows && !n.Restored && !n.outvoted(p) && n.Generation == now.Generation
	})
	for _, same := range slices.Backward(byState(nodes, p)) {
		if owners(same, now, p) >= r.t.Quorum.K { // the brokers could keep any number of others on a false log
			return same
		}
	}
	return nil
}

// choice is the state of a partition that the new log is to begin with.
type choice struct {
	candidate
	losses
	shortage
	closed bool // it is what k nodes have at the end of the closed log
}

// stateOf finds the newest state of a partition that is proven, or that the operator trusts, and what others have beyond it.
func (r *Runner) stateOf(ctx context.Context, have []*reported, now meta.Config, p int) (choice, error) {
	choose := func(c candidate, closed bool) choice {
		return choice{c, r.compare(ctx, c, have, p), r.countShards(ctx, c, have, now, p), closed}
	}
	// After Kafka has lost records, one liar can give the majority to the nodes that never read them. So a state
	// that k trusted nodes share counts also against the end of the closed log, and if they are outvoted.
	vouched := func(n *reported) bool {
		return n.Places[p].Next > 0 && r.t.Quorum.K <= lists.Count(have, func(o *reported) bool {
			return r.trusts(o) && (o.Places[p] == n.Places[p] || r.trusts(n) && o.outvoted(p) && n.outvoted(p)) // they may have stopped a TICK apart
		})
	}
	if same := r.ended(have, now, p); same != nil {
		if c := choose(candidate{same, same}, true); !slices.ContainsFunc(c.rivals, vouched) {
			return c, nil
		}
	}
	left := those(have, func(n *reported) bool { return !n.Restored && !n.outvoted(p) })
	few := owners(left, now, p) < r.t.Quorum.K && !slices.ContainsFunc(left, r.trusts) // the liar may be all that is left
	nodes := those(have, func(n *reported) bool {
		return !n.Restored && (!n.outvoted(p) || vouched(n) || few && n.Places[p].Next > 0)
	})
	all := r.candidates(ctx, nodes, p)
	best, ok := r.proven(all, nodes, now, p)
	var c choice
	if ok {
		if c = choose(best, false); !slices.ContainsFunc(c.rivals, r.trusts) {
			return c, nil
		}
	}
	trusted := byState(those(nodes, r.trusts), p)
	if len(trusted) == 0 {
		return c, r.errUnproven(have, p)
	}
	of := func(n *reported) choice {
		return choose(all[slices.IndexFunc(all, func(c candidate) bool { return slices.Contains(c.same, n) })], false)
	}
	furthest := trusted[len(trusted)-1][0]
	wanted := of(furthest)
	// After Kafka has lost records, mere ticks can make a node the furthest. Then one counts that has the changes of all trusted nodes.
	for i := len(trusted) - 2; i >= 0 && slices.ContainsFunc(wanted.rivals, r.trusts); i-- {
		if w := of(trusted[i][0]); trusted[i][0].Generation == furthest.Generation && len(w.shardless) <= len(wanted.shardless) && !slices.ContainsFunc(w.rivals, r.trusts) {
			wanted = w
		}
	}
	// --trust drops no changes of k nodes, unless every state does. It brings nothing back that has no shards, or that was given up for a later log.
	dropsFewer := func(o candidate) bool { return len(r.compare(ctx, o, have, p).rivals) < r.t.Quorum.K }
	dropsMany := len(wanted.rivals) >= r.t.Quorum.K && slices.ContainsFunc(all, dropsFewer)
	givenUp := !slices.ContainsFunc(best.witnesses, func(n *reported) bool { return n.Generation <= furthest.Generation })
	switch {
	case ok && (dropsMany || givenUp || len(wanted.shardless) > len(c.shardless)):
		return c, nil
	case !ok && (dropsMany || furthest.Generation < now.Generation):
		return c, r.errUnproven(nodes, p)
	}
	return wanted, nil
}

// newestStates returns the newest state of each partition, the control topic last, and the nodes that have it.
// It says what may be lost. have are those of nodes whose word counts.
func (r *Runner) newestStates(ctx context.Context, nodes, have []*reported, newest bool) (places []meta.Place, from [][]*reported, err error) {
	q := r.t.Quorum
	have = those(have, func(n *reported) bool { return !n.Follows })
	if silent := those(without(nodes, have), r.trusts); len(silent) > 0 {
		return nil, nil, conflict("--trust", ids(silent)+" has not told its state, or still reads the old log, so no new log was made. If the log is closed, writes wait: run this again once that node is ready. To give up what only it has, leave it out")
	}
	_, now, _ := newestChain(have, r.t.Cluster.ID)
	var doubts, unproven []string // why it takes --newest, and what is said with it
	nothing, first, silent := "nothing is lost", "", 0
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
		name, damaged := r.partitionName(p), len(damagedIn(c.same, p)) > 0
		if dropped := those(c.rivals, r.trusts); len(dropped) > 0 {
			return nil, nil, conflict("--trust", fmt.Sprintf("the changes that only %s has in %s cannot be kept, so no new log was made: %s has other changes or a later log, has dropped their shards, or could not be compared. "+
				"Run this again. If it says the same, leave %[1]s out of --trust: the command then names what is lost", ids(dropped), name, ids(c.same)))
		}
		if !c.closed {
			silent = len(nodes) - len(have)
		} else if others := without(have, c.same); len(others) > 0 {
			r.say("%s  has not read %s to the end of the closed log, or tells something else of it: what it has does not count", ids(others), name)
		}
		few := owners(c.witnesses, now, p) < q.K
		if few {
			unproven = append(unproven, fmt.Sprintf("%s rests on the word of %s alone", name, ids(c.witnesses)))
		}
		if few && !slices.ContainsFunc(c.same, r.trusts) {
			doubts = append(doubts, fmt.Sprintf("only %s vouches for the state of %s, and it takes %d nodes that own it to prove it", ids(c.witnesses), name, q.K))
		}
		for _, path := range c.shardless {
			lost("a version of %s: too few of the nodes that answer have its shards", path)
		}
		if len(c.shardless) > 0 || p < r.t.Log.Partitions && few && damaged {
			lost("values in %s that Kafka has lost: other nodes may have dropped their shards", name)
			doubts = append(doubts, fmt.Sprintf("%s has versions in %s whose shards others may have dropped: nobody can read these, and they hide older ones", ids(c.same), name))
		}
		for _, what := range c.unsure {
			lost("%s", what)
		}
		if c.unsure != nil {
			doubts = append(doubts, fmt.Sprintf("nothing proves that all versions in %s have enough shards. Name the nodes that you are sure of, with --trust NODE,NODE, and stop one that may be in foreign hands", name))
		}
		if c.rivals != nil && r.trust == nil {
			first = "First name the nodes that you are sure of, with --trust NODE,NODE: that keeps changes which only they have, if the shards are still there.\n"
		}
		tokens := ""
		if p == r.t.Log.Partitions {
			tokens = ". A token that was revoked last may count again: look through dsvctl token list"
		}
		if c.rivals != nil {
			lost("changes in %s that %s has applied, and that the state of %s lacks%s", name, ids(c.rivals), ids(c.same), tokens)
		}
		if c.rivals != nil && (!c.closed || owners(c.rivals, now, p) >= q.K) {
			doubts = append(doubts, fmt.Sprintf("%s has changes in %s that %s does not know, and nothing proves them: they will be lost%s", ids(c.rivals), name, ids(c.same), tokens))
		}
		for _, what := range c.changes {
			lost("%s", what)
		}
		if p == r.t.Log.Partitions && damaged && len(c.same) < len(have) {
			lost("tokens that were made or revoked after the settings were damaged. Look through dsvctl token list")
		}
		staged, kept := c.same, meta.Kept{}
		if !c.closed && owners(c.same, now, p) <= q.N-q.W+1 && r.undecided(have, p, nil) != nil { // w may have stored a write: others, and a liar among these
			staged = have
			_ = readState(ctx, c.same, dsv.Partition(p), kept.Add) // else more is named
		}
		for _, path := range r.undecided(staged, p, kept.Committed) {
			if c.closed && c.changes == nil && c.rivals == nil { // these nodes have all that ever took effect
				r.say("took no effect: a change of %s that was under way when the log was closed", path)
			} else if r.moving && !c.closed { // also with --newest, which the operator gives for a dead node
				return nil, nil, conflict("the old log", "was not read to its end, and may have a change of "+path+", so no new log was made. Name the old brokers in each dsv.yaml, restart the nodes, name the new ones again, and run this again. "+
					"Only if that cannot help, give the change up: name the new brokers in cluster.yaml, and run dsvctl log rebuild")
			} else {
				lost("a change of %s that was under way when the log ended", path)
			}
		}
	}
	for _, n := range those(have, func(n *reported) bool { return n.Unlisted > 0 }) {
		lost("%d more changes that were under way at %s: they are too many to name", n.Unlisted, n.ID)
	}
	todo := "All nodes have answered. To give up what is named here, add --newest: then " + nothing
	if silent > 0 {
		doubts = append(doubts, fmt.Sprintf("%d of %d nodes have not told their state, or have only a backup: they may know of newer changes, and of tokens that were revoked", silent, len(nodes)))
		todo = "Start all nodes and run this again. If some can never start, or are new or have lost their disk for good, add --newest: the newest state of the others counts then, and what only those know is lost. Stop a node first that may be in foreign hands"
	}
	if len(doubts) > 0 && !newest {
		return nil, nil, dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf("this may not be the newest state:\n  %s\n%s", strings.Join(doubts, "\n  "), first+todo))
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
		r.say("%s of what the answering nodes have", nothing)
	}
	return places, from, nil
}

// undecided returns the secrets of a partition with a change that one of nodes has staged, and that is not among the committed ones.
func (r *Runner) undecided(nodes []*reported, p int, committed map[string]bool) (paths []string) {
	for _, n := range nodes {
		for i, path := range n.Undecided {
			kept := i < len(n.UndecidedIn) && committed[n.UndecidedIn[i]]
			ns, key, _ := strings.Cut(path, ":")
			if at, err := dsv.ParsePath(ns, key); err == nil && !kept && int(meta.PartitionOf(at.NS, r.t.Log.Partitions)) == p {
				paths = append(paths, path)
			}
		}
	}
	return sortedSet(paths)
}

// owns reports whether a node owns a partition. All own the control topic.
func (n *reported) owns(now meta.Config, p int) bool {
	return p >= len(now.Owners) || now.Owns(p, n.ID)
}

func owners(nodes []*reported, now meta.Config, p int) int {
	return lists.Count(nodes, func(n *reported) bool { return n.owns(now, p) })
}

// commonStates returns, for nodes that were made from backups, the newest state whose secrets k owners have shards of.
func (r *Runner) commonStates(ctx context.Context, nodes []*reported, newest bool) (places []meta.Place, from [][]*reported, err error) {
	_, now, _ := newestChain(nodes, r.t.Cluster.ID) // rebuild has judged it
	k := r.t.Quorum.K
	for p := range r.t.Log.Partitions + 1 {
		if have := owners(nodes, now, p); have < k {
			return nil, nil, dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, fmt.Sprintf("%d owners of some secrets have told the state of their backup, and it takes %d: start them, and unseal them, then run this again", have, k))
		}
		deciding := r.decidingBackup(ctx, nodes, now, p)
		if deciding == nil {
			return nil, nil, dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf("the backups differ in %s, as they do after any write between them, and no older backup proves the one that would be restored. "+
				"Nothing was done. Name all nodes whose backups you are sure of, with --trust NODE,NODE,NODE: a forged one could destroy any secret", r.partitionName(p)))
		}
		if newer := those(nodes, func(n *reported) bool { return n.Places[p].Next >= deciding.Places[p].Next }); p < r.t.Log.Partitions && owners(newer, now, p) < k && !newest {
			return nil, nil, conflict("--trust", fmt.Sprintf("leaves out %s, whose backup of %s is older: what was written after it would have too few shards, and hide older versions. "+
				"Nothing was done. Name that node too, or restore with one more backup. With --newest the command goes on all the same", ids(without(nodes, newer)), r.partitionName(p)))
		}
		same := those(nodes, func(n *reported) bool { return n.Places[p] == deciding.Places[p] })
		l, s := r.compare(ctx, candidate{same, same}, nodes, p), r.countShards(ctx, candidate{same, same}, nodes, now, p)
		if newer := those(l.rivals, func(n *reported) bool { return n.Places[p].Next > deciding.Places[p].Next }); owners(newer, now, p) >= k && !newest && !r.trusts(deciding) {
			return nil, nil, dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf("the backups of %s have changes in %s that nothing proves, so less would come back than dsvctl restore has said. Nothing was done. "+
				"Name all nodes whose backups you are sure of, with --trust NODE,NODE,NODE. With --newest the older backup of %s counts", ids(newer), r.partitionName(p), ids(same)))
		}
		places, from = append(places, deciding.Places[p]), append(from, same)
		r.say("%s: as in the backup of %s", r.partitionName(p), ids(same))
		for _, what := range l.changes {
			r.say("only in other backups, and so lost: %s", what)
		}
		for _, path := range s.shardless {
			r.say("lost, since too few of these backups have its shards: a version of %s", path)
		}
		if len(s.shardless) > 0 {
			r.say("WARNING: such a version may also have been destroyed between the backups. If it is the newest, reads of its secret fail: see \"Backups\" in docs/OPERATIONS.md")
		}
		for _, what := range s.unsure {
			r.say("may be lost: %s", what)
		}
	}
	return places, from, nil
}

// decidingBackup returns the node whose state of a partition is restored, nil if none is proven or trusted. Records
// prove only the state to which they lead, for they overwrite rows. So the oldest backup alone is never proven.
func (r *Runner) decidingBackup(ctx context.Context, nodes []*reported, now meta.Config, p int) *reported {
	// kth returns the index of the newest of some nodes that k owners have reached, -1 if there is none. The newest comes first.
	kth := func(some []*reported) int {
		for i := range some {
			if owners(some[:i+1], now, p) >= r.t.Quorum.K {
				return i
			}
		}
		return -1
	}
	trusted := slices.Concat(byState(those(nodes, r.trusts), p)...)
	slices.Reverse(trusted)
	if i := kth(trusted); i >= 0 {
		return trusted[i]
	}
	for _, c := range r.candidates(ctx, nodes, p) {
		if p == r.t.Log.Partitions && 2*len(c.same) > len(nodes) { // settings need no shards, and their tokens are revoked
			return c.same[0]
		}
		w, i := c.witnesses, kth(c.witnesses)
		if hasOlder := i+1 < len(w); i > 0 && (hasOlder || w[i-1].Places[p] == w[i].Places[p]) {
			return w[i]
		}
	}
	if len(trusted) == 0 {
		return nil
	}
	return trusted[len(trusted)-1]
}

// damagedIn returns the nodes that have applied records of a partition which the log has lost.
func damagedIn(nodes []*reported, p int) []*reported {
	return those(nodes, func(n *reported) bool { return slices.Contains(n.Damaged, p) })
}

func ids(nodes []*reported) string {
	return strings.Join(lists.Map(nodes, func(n *reported) string { return string(n.ID) }), ", ")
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
	return dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf("%s tells of a later log than %s and this directory. If a run that broke off has just made it, the others follow it within a minute: wait, and run this again. Else, if that log was ever in use, start more nodes that have followed it, "+
		"or stop those that have not. If it was not, %[1]s may be in foreign hands: stop it. Then run this again", ids(have[:ahead]), ids(have[ahead:])))
}
