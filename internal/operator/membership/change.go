// Package membership adds, replaces and removes the members of a cluster, for `dsvctl member`. Start with Apply. It also
// has a member prove its key before a token is sent to it.
package membership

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
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/configlog"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/reports"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/placement"
	"github.com/dsvault/dsv/internal/recovery"
)

// Change says who comes and who leaves.
type Change struct {
	Old  dsv.NodeID // "" for nobody
	New  setup.Node // without an ID for nobody
	Zone string     // of New; required if the topology has zones
	Gone bool       // Old never comes back, so nobody waits for what it has
	Dry  bool       // only say what would move

	Compromised bool // Old is compromised, so it is Gone, and CONFIG records that an attacker has its shards

	// Progress, unless it is nil, gets the number of shards that are still awaited, which the account then leaves out.
	// It gets 0 before the account goes on.
	Progress func(lacking int)
}

func (ch Change) progress(lacking int) {
	if ch.Progress != nil {
		ch.Progress(lacking)
	}
}

// unasked returns the members that the topology may lack, since the change does not need their reports.
func (ch Change) unasked() []dsv.NodeID {
	if ch.Compromised {
		return []dsv.NodeID{ch.New.ID, ch.Old}
	}
	return []dsv.NodeID{ch.New.ID}
}

// command is what an operator types for this change.
func (ch Change) command() string {
	words := []string{"dsvctl member replace", string(ch.Old), string(ch.New.ID) + "=" + ch.New.Host}
	switch {
	case ch.Old == "":
		words = []string{"dsvctl member add", words[2]}
	case ch.New.ID == "":
		words = []string{"dsvctl member remove", words[1]}
	}
	switch {
	case ch.Compromised:
		words = append(words, "--stolen")
	case ch.Gone:
		words = append(words, "--gone")
	}
	if ch.Zone != "" {
		words = append(words, "--zone", setup.ShellWord(ch.Zone))
	}
	if ch.New.Backups != "" {
		words = append(words, "--backups", setup.ShellWord(ch.New.Backups))
	}
	return strings.Join(words, " ")
}

// Apply changes who the members of a cluster are.
//
// A node that replaces another first becomes a learner: it gets the shards of new versions, and
// repairs the shards of old versions. The old node keeps working until the learner has them all, so no
// secret ever has fewer shards than before. The call can be stopped and run again at any time.
func Apply(ctx context.Context, d *setup.Directory, key ed25519.PrivateKey, ch Change) error {
	ch.Gone = ch.Gone || ch.Compromised
	l, err := configlog.Open(ctx, d, ch.command(), key)
	if err != nil {
		return err
	}
	defer l.Close()
	if err := d.CheckMembers(l.Found.Config, ch.unasked()...); err != nil {
		return err
	}
	if err := markCompromised(d, ch); err != nil { // The machine is compromised even if the change is refused.
		return err
	}
	if err := placeNewNode(d, ch); err != nil {
		return err
	}
	if slices.Contains(l.Found.Config.Removed, ch.Old) {
		return finishRemoval(ctx, d, l, ch, key)
	}
	next, learners, err := plan(l.Found.Config, ch, d.Topology.Zones)
	if err != nil {
		return err
	}
	nodes, err := trustedNodes(d, key, ch)
	if err != nil {
		return err
	}
	inSync := inSyncOf(reports.Ask(ctx, nodes, l.Found.Config.Epoch, (*recovery.Client).FreshReport))
	for _, n := range reports.Filter(nodes, func(n *reports.Node) bool { return n.Err != nil || !n.InSync }) {
		d.Printf("%s  %v", n.ID, cmp.Or(n.Err, errors.New("cannot be counted on: it is missing shards, cannot read and write the log, "+
			"or reaches too few other nodes")))
	}
	marginNow, marginMeanwhile := l.Found.Config.MinHolders(inSync)-next.Q.K, next.MinHolders(inSync)-next.Q.K
	if ch.Gone {
		marginMeanwhile = next.RemoveMember(ch.Old).MinHoldersWithShards(l.Found.Config, inSync) - next.Q.K
	}
	for _, learner := range slices.Sorted(maps.Keys(learners)) {
		d.Printf("%s takes over %d of %d partitions from %s", learner, learners[learner], next.Partitions, ch.Old)
	}
	if len(learners) > 0 {
		d.Printf("margin now %d, and %d during the change: that many more nodes can fail before a secret becomes unreadable", marginNow, marginMeanwhile)
		if min(marginNow, marginMeanwhile) < 0 {
			d.Printf("a margin below 0 means that too few nodes are known to have all their shards")
		}
	}
	if ch.Old == "" && ch.New.ID != "" {
		d.Printf("%s will serve requests, and hold no shards until another member is removed", ch.New.ID)
	}
	d.PrintDomainChange(l.Found.Config, next, ch.Old)
	switch _, learns := l.Found.Config.PartitionCounts(ch.Old); {
	case learns > 0 && marginNow < 0:
		return failure.Conflict(string(ch.Old), "is taking over from another member, and may have shards that the others lack: "+
			"keep it and its disk. Start the nodes that are down, and see docs/operate/members.md#if-a-change-is-stuck")
	case ch.Gone && slices.ContainsFunc(nodes, func(n *reports.Node) bool { return n.ID == ch.Old && !errors.Is(n.Err, recovery.ErrUnreachable) }):
		return failure.Conflict(string(ch.Old), "is still running: stop it permanently first, or leave out --gone so that it hands over its shards")
	case ch.Gone && marginMeanwhile < 0:
		return failure.Conflict(string(ch.Old), fmt.Sprintf("may be needed: without it, some secrets may have fewer than the %d shards "+
			"required to read them. Keep the disk of %s, start the nodes that are down and wait for their repair: "+
			"see docs/operate/members.md#if-a-change-is-stuck", next.Q.K, ch.Old))
	case ch.Gone: // first, so that the new node may have its address
		removeFromTopology(d, ch.Old)
	}
	if ch.New.ID != "" && !setup.Exists(d.Layout().NodeConfig(ch.New.ID)) { // its folder gets copies of these files
		if err := d.Topology.CheckKafkaFiles(); err != nil {
			return err
		}
	}
	if ch.Dry {
		d.Printf("This was a dry run, and nothing was changed.")
		return addToTopology(d, ch.New)
	}
	if err := addMember(d, &next, ch.New); err != nil {
		return err
	}
	switch {
	case ch.Compromised:
		next = next.RemoveCompromised(ch.Old)
	case ch.Gone:
		next = next.RemoveMember(ch.Old)
	}
	if !next.SameMembers(l.Found.Config) {
		if err := l.Activate(ctx, next, key); err != nil {
			return err
		}
	}
	if nodes, err = announce(d, key, ch); err != nil {
		return err
	}
	if err := awaitLearners(ctx, d, nodes, l.Found.Config, learners, ch); err != nil {
		return err
	}
	if ch.Old == "" {
		protect.PrintFingerprint(d)
		return nil
	}
	if !ch.Gone {
		if err := awaitAuditCopies(ctx, d, nodes, ch.Old); err != nil {
			return err
		}
		if err := l.Activate(ctx, l.Found.Config.RemoveMember(ch.Old), key); err != nil {
			return err
		}
	}
	protect.PrintFingerprint(d)
	return dropMember(d, ch.Old)
}

// announce saves the topology, tells the operator what is left to do, and returns the nodes to ask from now on.
// Each run says it, since the one before may have been stopped at any point.
func announce(d *setup.Directory, key ed25519.PrivateKey, ch Change) ([]*reports.Node, error) {
	if err := d.WriteTopology(); err != nil {
		return nil, err
	}
	if err := d.RefreshBundles(); err != nil {
		return nil, err
	}
	if ch.New.ID != "" {
		d.PrintNewNode(ch.New)
	}
	if ch.Zone != "" {
		d.Printf("Copy the zones block from %s into each node's %s, so that they know the zone of %s while it is down.",
			d.Layout().Topology(), setup.ConfigFile, ch.New.ID)
	}
	d.Printf("When this command has finished, give %s to the key custodians. "+
		"Once half of the nodes in their key files are removed or down, "+
		"they need it for dsvctl unseal KEY --cluster cluster.yaml.", d.Layout().CustodianCluster())
	if ch.Compromised {
		d.Printf("The thief still has a certificate, the log key and maybe tokens: " +
			"afterwards continue with step 2 of docs/runbooks/machine-stolen.md")
	}
	return trustedNodes(d, key, ch)
}

// trustedNodes returns the nodes to ask. It leaves out a compromised node, which must not delay its own removal.
func trustedNodes(d *setup.Directory, key ed25519.PrivateKey, ch Change) ([]*reports.Node, error) {
	nodes, err := reports.Nodes(d, key)
	return slices.DeleteFunc(nodes, func(n *reports.Node) bool { return ch.Compromised && n.ID == ch.Old }), err
}

// finishRemoval finishes an earlier run that has already removed the old member.
func finishRemoval(ctx context.Context, d *setup.Directory, l *configlog.Log, ch Change, key ed25519.PrivateKey) error {
	switch {
	case ch.Compromised && !slices.Contains(l.Found.Config.Compromised, ch.Old):
		return failure.Conflict(string(ch.Old), "was already removed without --stolen, so the cluster can no longer tell which shards "+
			"were stolen: give new values to all secrets that matter")
	case ch.New.ID != "" && !slices.Contains(l.Found.Config.Members, ch.New.ID):
		return failure.Conflict(string(ch.Old), "was already removed, and other nodes have taken its place: use dsvctl member add to add a node")
	case ch.Dry:
		return nil
	}
	removeFromTopology(d, ch.Old)
	if err := errors.Join(addMember(d, &l.Found.Config, ch.New), l.Spread(ctx)); err != nil {
		return err
	}
	nodes, err := announce(d, key, ch)
	if err == nil {
		err = awaitLearners(ctx, d, nodes, l.Found.Config, successors(l.Found.Configs, l.Found.Config, ch), ch)
	}
	if err != nil {
		return err
	}
	protect.PrintFingerprint(d)
	err = dropMember(d, ch.Old)
	if c := l.Found.Config; c.MinHolders(inSyncOf(reports.Ask(ctx, nodes, c.Epoch, (*recovery.Client).FreshReport))) < c.Q.N {
		d.Printf("WARNING: not all nodes have their shards yet. Delete nothing of %s before dsvctl status says HEALTHY", ch.Old)
	}
	return err
}

// successors returns the members that may still lack shards after the removal of ch.Old, with the number of partitions
// that each has taken over. Only a member that is gone is removed before they have them. now is the newest CONFIG of chain.
func successors(chain []*metapb.Config, now meta.Config, ch Change) map[dsv.NodeID]int {
	taken := map[dsv.NodeID]int{}
	if ch.New.ID != "" {
		taken[ch.New.ID] = 0
	}
	var before meta.Config
	for _, pb := range chain {
		after, _ := meta.Accept(before, pb)
		for p, holders := range before.Holders {
			rank := slices.Index(holders, ch.Old)
			if !ch.Gone || rank < 0 {
				continue
			}
			if next := after.Holders[p][rank]; slices.Contains(now.Members, next) {
				taken[next]++
			}
		}
		before = after
	}
	return taken
}

// plan returns the CONFIG in which the new node is a member and the leaving node has learners. learners says
// how many partitions each of them takes over.
func plan(now meta.Config, ch Change, zones placement.Zones) (next meta.Config, learners map[dsv.NodeID]int, err error) {
	next = now
	switch id := ch.New.ID; {
	case id != "" && id == ch.Old, slices.Contains(now.Removed, id):
		return next, nil, dsv.Invalid("ID", fmt.Sprintf("%s is the name of a member that leaves or has left: give the new one another name", id))
	case id != "" && !slices.Contains(now.Members, id):
		next = now.AddMember(id, nil) // see addMember
	}
	if ch.Old == "" {
		return next, nil, nil
	}
	return next.AssignLearnersApart(ch.Old, ch.New.ID, zones.Neighbours)
}

// addToTopology puts a node, if it has an ID, into the topology in memory, and checks that.
func addToTopology(d *setup.Directory, n setup.Node) error {
	if n.ID != "" {
		d.Topology.Nodes = slices.DeleteFunc(d.Topology.Nodes, func(m setup.Node) bool { return m.ID == n.ID })
		d.Topology.Nodes = append(d.Topology.Nodes, n)
	}
	return d.Topology.Check()
}

// removeFromTopology takes a node out of the topology in memory.
func removeFromTopology(d *setup.Directory, id dsv.NodeID) {
	d.Topology.Nodes = slices.DeleteFunc(d.Topology.Nodes, func(n setup.Node) bool { return n.ID == id })
	if !d.Topology.HasKeeper(id) {
		d.Topology.Zones = d.Topology.Zones.Without(id)
	}
}

// addMember makes the files of a new member, and puts its key and addresses into CONFIG.
func addMember(d *setup.Directory, c *meta.Config, n setup.Node) error {
	if n.ID == "" {
		return nil
	}
	i, same := slices.Index(c.Members, n.ID), func(m setup.Node) bool { return m.ID == n.ID }
	stored := slices.Clone(d.Topology.Nodes)
	if err := addToTopology(d, n); err != nil {
		return err
	}
	n = d.Topology.Nodes[slices.IndexFunc(d.Topology.Nodes, same)]
	addr := meta.Address{Member: n.ID, Peer: n.Address(n.Ports.Peer), Gossip: n.Address(n.Ports.Gossip), API: n.Address(n.Ports.API)}
	at, has := slices.BinarySearchFunc(c.Addresses, n.ID, func(a meta.Address, id dsv.NodeID) int { return cmp.Compare(a.Member, id) })
	was := addr // as an earlier run has made it
	if j := slices.IndexFunc(stored, same); j >= 0 {
		d.Topology.Nodes, n = stored, stored[j]
		was.API = n.Address(n.Ports.API)
	} else if has {
		was = c.Addresses[at]
	}
	if was != addr {
		undo := "remove " + string(n.ID)
		if holds, _ := c.PartitionCounts(n.ID); holds > 0 {
			undo = "replace " + string(n.ID) + " NEW=HOST --gone"
		}
		return failure.Conflict(string(n.ID), fmt.Sprintf("is a member at %s already: give the new node another name. Only if that address was a mistake, and %s never ran there, run dsvctl member %s", was.API, n.ID, undo))
	}
	if path := d.Layout().MemberKey(n.ID); c.MemberKeys[i] != nil && !setup.Exists(path) {
		return failure.Conflict(path, "is missing, and the cluster expects that key: restore a copy of the node's folder, "+
			"or run dsvctl nodes new-key, and run this again")
	}
	key, err := d.PrepareNode(n.ID)
	if err != nil {
		return err
	}
	if all, _, _ := d.KnownConfigs(); c.MemberKeys[i] == nil && setup.ChainHasKey(all[:min(len(all), int(c.Epoch))], key) {
		return failure.Conflict(d.Layout().MemberKey(n.ID), "was used by another node before, so nothing was done: delete it, and run this again")
	} else if c.MemberKeys[i] == nil {
		_ = os.Remove(d.Layout().NodeConfig(n.ID)) // of a run that did not come so far
		c.MemberKeys[i] = key
		c.Addresses = slices.Insert(slices.Clone(c.Addresses), at, addr)
	}
	return d.WriteNodeFolder(n)
}

// dropMember takes a removed node out of the topology.
func dropMember(d *setup.Directory, old dsv.NodeID) (err error) {
	if d.Topology, err = setup.LoadTopology(d.Layout().Topology()); err != nil { // somebody may have edited it while the command waited
		return err
	}
	removeFromTopology(d, old)
	if err := d.WriteTopology(); err != nil {
		return err
	}
	if _, err := d.WriteCustodianCluster(); err != nil {
		return err
	}
	d.Printf("%s is no longer a member, and its process stops; if it still runs, stop it. When dsvctl status says HEALTHY, "+
		"delete its data directory, and its folder both on that machine and in the cluster directory: %s", old, d.Layout().Node(old))
	d.PrintBackupWarnings()
	return nil
}

// awaitLearners returns when all learners have their shards, and writes go on without the leaving node.
func awaitLearners(ctx context.Context, d *setup.Directory, nodes []*reports.Node, c meta.Config, learners map[dsv.NodeID]int, ch Change) error {
	defer ch.progress(0)
	old := ch.Old
	ready := func(ask func(*recovery.Client, context.Context) (recovery.Report, error)) bool {
		inSync := inSyncOf(reports.Ask(ctx, nodes, c.Epoch, ask))
		return writesGoOn(c, old, inSync) && !slices.ContainsFunc(slices.Collect(maps.Keys(learners)), func(learner dsv.NodeID) bool { return !slices.Contains(inSync, learner) })
	}
	for printed := ""; len(learners) > 0 && !(ready((*recovery.Client).Report) && ready((*recovery.Client).FreshReport)); { // only the second writes to the log
		var wait []string
		lacking := 0
		for _, n := range nodes {
			switch {
			case n.ID == old, n.Err == nil && n.InSync:
			case n.Err != nil:
				wait = append(wait, fmt.Sprintf("%s: %v", n.ID, n.Err))
			case n.Missing == 0:
				wait = append(wait, fmt.Sprintf("%s still reads the log or checks its state", n.ID))
			case ch.Progress != nil:
				lacking += n.Missing
				wait = append(wait, fmt.Sprintf("%s lacks shards", n.ID))
			default:
				wait = append(wait, fmt.Sprintf("%s lacks %d shards", n.ID, n.Missing))
			}
		}
		if now := strings.Join(wait, "; "); now != printed && ctx.Err() == nil {
			printed = now
			ch.progress(0)
			d.Printf("waiting: %s (dsvctl status says more)", now)
		}
		ch.progress(lacking)
		if !sleep.For(ctx, time.Second) {
			return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "too few nodes have all their shards yet. "+
				"Run this command again to continue. If other machines are permanently lost, replace them next. "+
				"If a new node runs and stays sealed, its log says what it needs")
		}
	}
	return nil
}

// writesGoOn reports whether the cluster takes writes without old, if only the nodes in inSync run.
// After a holder is removed, all writes wait while k-1 other nodes have not read the removal.
func writesGoOn(c meta.Config, old dsv.NodeID, inSync []dsv.NodeID) bool {
	if !slices.Contains(c.Members, old) {
		return c.MinHolders(inSync) >= c.Q.W
	}
	return c.RemoveMember(old).MinHolders(inSync) >= max(c.Q.W, c.Q.N-c.Q.K+2)
}

// inSyncOf returns the nodes that have reported that they have all their shards.
func inSyncOf(nodes []*reports.Node) []dsv.NodeID {
	return lists.FilterMap(nodes, func(n *reports.Node) (dsv.NodeID, bool) { return n.ID, n.Err == nil && n.InSync })
}

// markCompromised remembers the host of a compromised node, unless its successor takes that address. The topology may
// go on naming the host for a keeper or a broker, whose next keys the attacker must not get.
func markCompromised(d *setup.Directory, ch Change) error {
	if !ch.Compromised || ch.Dry {
		return nil
	}
	for _, n := range d.Topology.Nodes {
		if n.ID == ch.Old && !strings.EqualFold(n.Host, ch.New.Host) {
			return d.MarkCompromised(n)
		}
	}
	return nil
}

// placeNewNode puts the node that a change adds into its zone, in the topology in memory.
func placeNewNode(d *setup.Directory, ch Change) error {
	zones := d.Topology.Zones
	was := zones.Of(ch.New.ID) // An interrupted run has placed it.
	switch {
	case ch.New.ID == "", ch.Zone == "" && (was != "" || len(zones) == 0):
		return nil
	case len(zones) == 0:
		return dsv.Invalid("--zone", "needs zones in "+d.Layout().Topology()+": see docs/install/zones.md")
	case ch.Zone == "":
		return dsv.Invalid("--zone", "is missing: the cluster has the zones "+strings.Join(zones.Names(), ", "))
	case !placement.ValidName(ch.Zone):
		return dsv.Invalid("--zone", "must be "+placement.NameRule)
	case was != "" && was != ch.Zone:
		return dsv.Invalid("--zone", fmt.Sprintf("contradicts %s, which has %s in %s", d.Layout().Topology(), ch.New.ID, was))
	case zones[ch.Zone] == nil:
		d.Printf("%s is a new zone, beside %s", ch.Zone, strings.Join(zones.Names(), ", "))
	}
	d.Topology.Zones = zones.With(ch.New.ID, ch.Zone)
	return nil
}
