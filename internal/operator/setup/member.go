package setup

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/placement"
	"github.com/dsvault/dsv/internal/recovery"
)

// MemberChange says who comes and who leaves.
type MemberChange struct {
	Old  dsv.NodeID // "" for nobody
	New  Node       // without an ID for nobody
	Zone string     // of New; required if the topology has zones
	Gone bool       // Old never comes back, so nobody waits for what it has
	Dry  bool       // only say what would move

	Stolen bool // Old was stolen, so it is Gone, and CONFIG says that thieves have its shards

	// Progress, unless it is nil, gets the number of shards that are still awaited, which the account then leaves out.
	// It gets 0 before the account goes on.
	Progress func(lacking int)
}

func (ch MemberChange) progress(lacking int) {
	if ch.Progress != nil {
		ch.Progress(lacking)
	}
}

// command is what an operator types for this change.
func (ch MemberChange) command() string {
	words := []string{"dsvctl member replace", string(ch.Old), string(ch.New.ID) + "=" + ch.New.Host}
	switch {
	case ch.Old == "":
		words = []string{"dsvctl member add", words[2]}
	case ch.New.ID == "":
		words = []string{"dsvctl member remove", words[1]}
	}
	switch {
	case ch.Stolen:
		words = append(words, "--stolen")
	case ch.Gone:
		words = append(words, "--gone")
	}
	if ch.Zone != "" {
		words = append(words, "--zone", ShellWord(ch.Zone))
	}
	return strings.Join(words, " ")
}

// ChangeMembers changes who the members of a cluster are.
//
// A node that replaces another first becomes its heir: it gets the shards of new versions, and
// rebuilds the shards of old versions. The old node keeps working until the heir has them all, so no
// secret ever has fewer shards than before. The call can be stopped and run again at any time.
func (r *Runner) ChangeMembers(ctx context.Context, key ed25519.PrivateKey, ch MemberChange) error {
	ch.Gone = ch.Gone || ch.Stolen
	l, err := r.openLog(ctx, ch.command(), key)
	if err != nil {
		return err
	}
	defer l.close()
	if err := r.knowsMembers(l.found.config, ch); err != nil {
		return err
	}
	if err := r.markTheft(ch); err != nil { // The machine is stolen even if the change is refused.
		return err
	}
	if err := r.placeNewNode(ch); err != nil {
		return err
	}
	if slices.Contains(l.found.config.Removed, ch.Old) {
		return r.finishRemoval(ctx, l, ch, key)
	}
	next, heirs, err := plan(l.found.config, ch, r.t.Zones)
	if err != nil {
		return err
	}
	nodes, err := r.trusted(key, ch)
	if err != nil {
		return err
	}
	whole := wholeOf(askOnce(ctx, nodes, l.found.config.Epoch, (*recovery.Node).FreshReport))
	for _, n := range filter(nodes, func(n *reported) bool { return n.err != nil || !n.Whole }) {
		r.say("%s  %v", n.ID, cmp.Or(n.err, errors.New("does not count: it lacks shards, cannot read and write the log, or hears too few others")))
	}
	now, way := l.found.config.Fewest(whole)-next.Q.K, next.Fewest(whole)-next.Q.K
	if ch.Gone {
		way = next.Retire(ch.Old).FewestOf(l.found.config, whole) - next.Q.K
	}
	for _, h := range slices.Sorted(maps.Keys(heirs)) {
		r.say("%s takes over %d of %d partitions from %s", h, heirs[h], next.Partitions, ch.Old)
	}
	if len(heirs) > 0 {
		r.say("margin now %d, and %d until they have all shards. So many nodes may be lost; below 0, too few are known to have all their shards", now, way)
	}
	if ch.Old == "" && ch.New.ID != "" {
		r.say("%s will serve requests, and hold no shards until another member is removed", ch.New.ID)
	}
	r.tellDomainChange(l.found.config, next, ch.Old)
	switch _, inherits := l.found.config.Work(ch.Old); {
	case inherits > 0 && now < 0:
		return conflict(string(ch.Old), "is taking the place of another member, and may have shards that the others lack: "+
			"keep it and its disk. Start the nodes that are off, and see docs/runbooks/member-change-stuck.md")
	case ch.Gone && slices.ContainsFunc(nodes, func(n *reported) bool { return n.ID == ch.Old && !errors.Is(n.err, recovery.ErrSilent) }):
		return conflict(string(ch.Old), "answers: stop it for good first, or leave --gone out and lose nothing on the way")
	case ch.Gone && way < 0:
		return conflict(string(ch.Old), fmt.Sprintf("of some secrets the others may have fewer than the %d shards that it takes. "+
			"Keep the disk of %s, start the nodes that are off and wait for their repair: "+
			"see docs/runbooks/member-change-stuck.md", next.Q.K, ch.Old))
	case ch.Gone: // first, so that the new node may have its address
		r.without(ch.Old)
	}
	if ch.New.ID != "" && !exists(r.lay.NodeConfig(ch.New.ID)) { // its folder gets copies of these files
		if err := r.t.checkKafka(); err != nil {
			return err
		}
	}
	if ch.Dry {
		r.say("nothing was changed: %d members take over shards", len(heirs))
		return r.withNode(ch.New)
	}
	if err := r.addMember(&next, ch.New); err != nil {
		return err
	}
	switch {
	case ch.Stolen:
		next = next.Rob(ch.Old)
	case ch.Gone:
		next = next.Retire(ch.Old)
	}
	if !next.SameMembers(l.found.config) {
		if err := l.enforce(ctx, next, key); err != nil {
			return err
		}
	}
	if nodes, err = r.announce(key, ch); err != nil {
		return err
	}
	if err := r.awaitHeirs(ctx, nodes, l.found.config, heirs, ch); err != nil {
		return err
	}
	if ch.Old == "" {
		r.tellFingerprint()
		return nil
	}
	if !ch.Gone {
		if err := r.awaitAuditCopies(ctx, nodes, ch.Old); err != nil {
			return err
		}
		if err := l.enforce(ctx, l.found.config.Retire(ch.Old), key); err != nil {
			return err
		}
	}
	r.tellFingerprint()
	return r.dropMember(ch.Old)
}

// announce saves the topology, tells the operator what is left to do, and returns the nodes to ask from now on.
// Each run says it, since the one before may have been stopped at any point.
func (r *Runner) announce(key ed25519.PrivateKey, ch MemberChange) ([]*reported, error) {
	if err := r.writeTopology(); err != nil {
		return nil, err
	}
	if err := r.RefreshBundles(); err != nil {
		return nil, err
	}
	if ch.New.ID != "" {
		r.tellNewNode(ch.New)
	}
	if ch.Zone != "" {
		r.say("Copy the block zones from %s into each node's %s, so that they know the zone of %s while it is down.",
			r.lay.Topology(), configFile, ch.New.ID)
	}
	r.say("When this command has ended, give %s to the key custodians: "+
		"they need dsvctl unseal KEY --cluster cluster.yaml once half of the nodes in their key files are gone or off.", r.lay.PeopleCluster())
	r.say("Renew every other copy of %s then. Make new backups too, since older ones cannot be mixed with later ones: "+
		"see docs/operate/members.md", r.Dir)
	if ch.Stolen {
		r.say("The thief still has a certificate, the log key and maybe tokens: " +
			"afterwards go on with step 2 of docs/runbooks/machine-stolen.md")
	}
	return r.trusted(key, ch)
}

// knowsMembers refuses a directory whose topology lacks a member of c, but for one that ch adds, that was stolen, or that this
// directory has removed since. A command would not ask that node, and so misjudge what the cluster has.
func (r *Runner) knowsMembers(c meta.Config, ch MemberChange) error {
	_, known, _ := r.known() // the caller has read it
	for _, id := range c.Members {
		if id != ch.New.ID && (id != ch.Old || !ch.Stolen) && !slices.Contains(known.Removed, id) && !slices.Contains(r.t.members(), id) {
			return conflict(r.lay.Topology(), fmt.Sprintf("lacks %s, which is a member, so nothing was done. "+
				"Use the copy of this directory that has added it, or repeat that dsvctl member command: "+
				"see docs/runbooks/member-change-stuck.md", id))
		}
	}
	return nil
}

// trusted returns the nodes to ask. It leaves out a stolen node, which must not delay its own removal.
func (r *Runner) trusted(key ed25519.PrivateKey, ch MemberChange) ([]*reported, error) {
	nodes, err := r.nodes(key)
	return slices.DeleteFunc(nodes, func(n *reported) bool { return ch.Stolen && n.ID == ch.Old }), err
}

// finishRemoval finishes an earlier run that has already removed the old member.
func (r *Runner) finishRemoval(ctx context.Context, l *configLog, ch MemberChange, key ed25519.PrivateKey) error {
	switch {
	case ch.Stolen && !slices.Contains(l.found.config.Stolen, ch.Old):
		return conflict(string(ch.Old), "was removed before without --stolen, and the cluster cannot tell any more what thieves have: give new values to all secrets that matter")
	case ch.New.ID != "" && !slices.Contains(l.found.config.Members, ch.New.ID):
		return conflict(string(ch.Old), "was removed before, and others have its place: dsvctl member add brings one more node")
	case ch.Dry:
		return nil
	}
	r.without(ch.Old)
	if err := errors.Join(r.addMember(&l.found.config, ch.New), l.spread(ctx)); err != nil {
		return err
	}
	nodes, err := r.announce(key, ch)
	if err == nil && ch.New.ID != "" {
		err = r.awaitHeirs(ctx, nodes, l.found.config, map[dsv.NodeID]int{ch.New.ID: 1}, ch)
	}
	if err != nil {
		return err
	}
	r.tellFingerprint()
	err = r.dropMember(ch.Old)
	if c := l.found.config; c.Fewest(wholeOf(askOnce(ctx, nodes, c.Epoch, (*recovery.Node).FreshReport))) < c.Q.N { // nobody knows any more who its heirs were
		r.say("WARNING: not all nodes have their shards yet. Delete nothing of %s before dsvctl status says HEALTHY", ch.Old)
	}
	return err
}

// plan returns the CONFIG in which the new node is a member and the leaving node has heirs. heirs says
// how many partitions each of them takes over.
func plan(now meta.Config, ch MemberChange, zones placement.Zones) (next meta.Config, heirs map[dsv.NodeID]int, err error) {
	next = now
	switch id := ch.New.ID; {
	case id != "" && id == ch.Old, slices.Contains(now.Removed, id):
		return next, nil, dsv.Invalid("ID", fmt.Sprintf("%s is the name of a member that leaves or has left: give the new one another name", id))
	case id != "" && !slices.Contains(now.Members, id):
		next = now.Add(id, nil) // see addMember
	}
	if ch.Old == "" {
		return next, nil, nil
	}
	return next.AppointApart(ch.Old, ch.New.ID, zones.Neighbours)
}

// withNode puts a node, if it has an ID, into the topology in memory, and checks that.
func (r *Runner) withNode(n Node) error {
	if n.ID != "" {
		r.t.Nodes = slices.DeleteFunc(r.t.Nodes, func(m Node) bool { return m.ID == n.ID })
		r.t.Nodes = append(r.t.Nodes, n)
	}
	return r.t.Check()
}

// without takes a node out of the topology in memory.
func (r *Runner) without(id dsv.NodeID) {
	r.t.Nodes = slices.DeleteFunc(r.t.Nodes, func(n Node) bool { return n.ID == id })
	if !r.t.hasKeeper(id) {
		r.t.Zones = r.t.Zones.Without(id)
	}
}

// addMember makes the files of a new member, and puts its key and addresses into CONFIG.
func (r *Runner) addMember(c *meta.Config, n Node) error {
	if n.ID == "" {
		return nil
	}
	i, same := slices.Index(c.Members, n.ID), func(m Node) bool { return m.ID == n.ID }
	stored := slices.Clone(r.t.Nodes)
	if err := r.withNode(n); err != nil {
		return err
	}
	n = r.t.Nodes[slices.IndexFunc(r.t.Nodes, same)]
	addr := meta.Address{Member: n.ID, Peer: join(n.Host, n.Ports.Peer), Gossip: join(n.Host, n.Ports.Gossip), API: join(n.Host, n.Ports.API)}
	at, has := slices.BinarySearchFunc(c.Addresses, n.ID, func(a meta.Address, id dsv.NodeID) int { return cmp.Compare(a.Member, id) })
	was := addr // as an earlier run has made it
	if j := slices.IndexFunc(stored, same); j >= 0 {
		r.t.Nodes, n = stored, stored[j]
		was.API = join(n.Host, n.Ports.API)
	} else if has {
		was = c.Addresses[at]
	}
	if was != addr {
		undo := "remove " + string(n.ID)
		if owns, _ := c.Work(n.ID); owns > 0 {
			undo = "replace " + string(n.ID) + " NEW=HOST --gone"
		}
		return conflict(string(n.ID), fmt.Sprintf("is a member at %s already: give the new node another name. Only if that address was a mistake, and %s never ran there, run dsvctl member %s", was.API, n.ID, undo))
	}
	if path := r.lay.MemberKey(n.ID); c.MemberKeys[i] != nil && !exists(path) {
		return conflict(path, "is missing, and the cluster counts that key: bring back a copy of the node's folder, or run dsvctl nodes new-key, and run this again")
	}
	ca, err := r.authority()
	if err != nil {
		return err
	}
	for _, o := range r.owners() {
		if o.dir == r.lay.Node(n.ID) {
			err = r.identity(ca, o)
		}
	}
	err = errors.Join(err, r.key(r.lay.LogKey()), r.key(r.lay.GossipKey()), r.takeBack(r.lay.People()))
	if err != nil {
		return err
	}
	key, err := r.ownKey(r.lay.MemberKey(n.ID))
	if err != nil {
		return err
	}
	defer key.Wipe()
	if all, _, _ := r.known(); c.MemberKeys[i] == nil && named(all[:min(len(all), int(c.Epoch))], public(key)) {
		return conflict(r.lay.MemberKey(n.ID), "has counted for another node before, so nothing was done: delete it, and run this again")
	} else if c.MemberKeys[i] == nil {
		_ = os.Remove(r.lay.NodeConfig(n.ID)) // of a run that did not come so far
		c.MemberKeys[i] = public(key)
		c.Addresses = slices.Insert(slices.Clone(c.Addresses), at, addr)
	}
	return r.node(n)
}

// dropMember takes a removed node out of the topology.
func (r *Runner) dropMember(old dsv.NodeID) (err error) {
	if r.t, err = LoadTopology(r.lay.Topology()); err != nil { // somebody may have edited it while the command waited
		return err
	}
	r.without(old)
	if err := r.writeTopology(); err != nil {
		return err
	}
	if _, err := r.writePeopleCluster(); err != nil {
		return err
	}
	r.say("%s is no member any more, and its process stops; if it still runs, stop it. When dsvctl status says HEALTHY, delete its data directory, and its folder here and there: %s", old, r.lay.Node(old))
	return nil
}

// awaitHeirs returns when all heirs have their shards, and writes go on without the leaving node.
func (r *Runner) awaitHeirs(ctx context.Context, nodes []*reported, c meta.Config, heirs map[dsv.NodeID]int, ch MemberChange) error {
	defer ch.progress(0)
	old := ch.Old
	ready := func(ask func(*recovery.Node, context.Context) (recovery.Report, error)) bool {
		whole := wholeOf(askOnce(ctx, nodes, c.Epoch, ask))
		return writesGoOn(c, old, whole) && !slices.ContainsFunc(slices.Collect(maps.Keys(heirs)), func(h dsv.NodeID) bool { return !slices.Contains(whole, h) })
	}
	for said := ""; len(heirs) > 0 && !(ready((*recovery.Node).Report) && ready((*recovery.Node).FreshReport)); { // only the second writes to the log
		var wait []string
		lacking := 0
		for _, n := range nodes {
			switch {
			case n.ID == old, n.err == nil && n.Whole:
			case n.err != nil:
				wait = append(wait, fmt.Sprintf("%s: %v", n.ID, n.err))
			case n.Lacks == 0:
				wait = append(wait, fmt.Sprintf("%s still reads the log or checks its state", n.ID))
			case ch.Progress != nil:
				lacking += n.Lacks
				wait = append(wait, fmt.Sprintf("%s lacks shards", n.ID))
			default:
				wait = append(wait, fmt.Sprintf("%s lacks %d shards", n.ID, n.Lacks))
			}
		}
		if now := strings.Join(wait, "; "); now != said && ctx.Err() == nil {
			said = now
			ch.progress(0)
			r.say("waiting: %s (dsvctl status says more)", now)
		}
		ch.progress(lacking)
		if !sleep.For(ctx, time.Second) {
			return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "too few nodes have all their shards yet. Run this again: it goes on. If more machines are lost for good, replace these next. If a new node runs and stays sealed, its log says what it needs")
		}
	}
	return nil
}

// writesGoOn reports whether the cluster takes writes without old, if only the nodes in whole run.
// After an owner is removed, all writes wait while k-1 other nodes have not read the removal.
func writesGoOn(c meta.Config, old dsv.NodeID, whole []dsv.NodeID) bool {
	if !slices.Contains(c.Members, old) {
		return c.Fewest(whole) >= c.Q.W
	}
	return c.Retire(old).Fewest(whole) >= max(c.Q.W, c.Q.N-c.Q.K+2)
}
