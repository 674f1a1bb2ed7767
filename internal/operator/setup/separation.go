package setup

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// checkSeparation refuses a new cluster in which one machine, share or bucket opens the vault or ends all backups.
// A cluster that exists, also one that is restored, has to go on, and so gets only warnings. One on loopback is a trial.
func (t *Topology) checkSeparation() error {
	faults := slices.Concat(t.machineFaults(), t.placeFaults("Add"))
	onLoopback := !slices.ContainsFunc(t.Nodes, func(n Node) bool { return !isLoopback(n.Host) })
	if len(faults) == 0 || onLoopback {
		return nil
	}
	return dsv.Invalid("the topology", "depends on a single machine, share or bucket, so nothing was made:\n  "+strings.Join(faults, "\n  "))
}

// PrintSeparation prints where the cluster depends on a single machine, share or bucket.
func (d *Directory) PrintSeparation() {
	for _, fault := range d.Topology.machineFaults() {
		d.Printf("WARNING: one machine opens the vault: %s", fault)
	}
	d.PrintBackupWarnings()
}

// machineFaults describes each machine that has enough nodes to read secrets, or enough keepers to unseal a node.
func (t *Topology) machineFaults() (faults []string) {
	for _, m := range groupNodes(t.Nodes, machineOf) {
		if len(m.ids) >= t.Quorum.K {
			faults = append(faults, fmt.Sprintf("%s runs %s, and %d nodes together can read every secret. Give each node its own machine.",
				m.name, placement.Join(m.ids), t.Quorum.K))
		}
	}
	keepers := lists.Map(t.Keepers.Keepers, func(k dsv.KeeperAddress) Node { return Node{ID: k.Keeper, Host: hostOf(k.Addr)} })
	for _, m := range groupNodes(keepers, machineOf) {
		if len(m.ids) >= t.Keepers.Threshold {
			faults = append(faults, fmt.Sprintf("%s runs %s, and %d keepers can unseal any node. Give each keeper its own machine.",
				m.name, placement.Join(m.ids), t.Keepers.Threshold))
		}
	}
	return faults
}

// placeFaults describes what the backups cannot do without. It leaves out a lack of places if every node has one.
// add begins the sentence that ends with the flag for more places.
func (t *Topology) placeFaults(add string) []string {
	jobs, spare := t.jobsAndSpare()
	if len(jobs) == 0 {
		return nil
	}
	faults := t.storageFaults()
	mostOnOne := slices.Max(lists.Map(groupNodes(jobs, machineOf), func(m nodeGroup) int { return len(m.ids) }))
	if spare < mostOnOne && len(jobs) < len(t.Nodes) {
		faults = append(faults, fmt.Sprintf("%d nodes have a place for backups, and a restore needs the backups of %d, "+
			"so one lost place or machine is too many. %s --backups %s", len(jobs), len(jobs)-spare, add, t.missingPlaces()))
	}
	return faults
}

// storageFaults describes each share or bucket that has a whole set of backups, or several that a set needs.
func (t *Topology) storageFaults() (faults []string) {
	jobs, spare := t.jobsAndSpare()
	for _, s := range groupNodes(jobs, storageOf) {
		risk := "whose loss would leave too few for a restore"
		if len(s.ids) >= t.Quorum.K {
			risk = "where the key custodians' keys would reveal every secret"
		} else if len(s.ids) <= max(spare, 1) {
			continue
		}
		faults = append(faults, fmt.Sprintf("the backups of %s all go to %s, %s. Give each node a bucket or share of its own. "+
			"Shares count as separate only if their paths differ in the first two folders, like /mnt/site-a and /mnt/site-b.",
			placement.Join(s.ids), s.name, risk))
	}
	return faults
}

// jobsAndSpare returns the nodes with a place for backups, and how many of those a restore can do without. Any nodes
// beyond N may be the ones that have no shard of some secret.
func (t *Topology) jobsAndSpare() (jobs []Node, spare int) {
	jobs = slices.DeleteFunc(slices.Clone(t.Nodes), func(n Node) bool { return n.Backups == "" })
	return jobs, len(jobs) - (len(t.Nodes) - t.Quorum.N + t.Quorum.K)
}

// missingPlaces returns a value of --backups for the nodes without a place.
func (t *Topology) missingPlaces() string {
	return strings.Join(lists.FilterMap(t.Nodes, func(n Node) (string, bool) { return string(n.ID) + "=PLACE", n.Backups == "" }), ",")
}

// nodeGroup is the nodes that share a machine, a share or a bucket.
type nodeGroup struct {
	name string
	ids  []dsv.NodeID
}

func groupNodes(nodes []Node, nameOf func(Node) string) []nodeGroup {
	ids := map[string][]dsv.NodeID{}
	for _, n := range nodes {
		ids[nameOf(n)] = append(ids[nameOf(n)], n.ID)
	}
	return lists.Map(slices.Sorted(maps.Keys(ids)), func(name string) nodeGroup { return nodeGroup{name, ids[name]} })
}

// machineOf returns a node's host, in one spelling.
func machineOf(n Node) string {
	if ip := net.ParseIP(n.Host); ip != nil {
		return ip.String()
	}
	return strings.ToLower(strings.TrimSuffix(n.Host, "."))
}

func isLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

// storageOf returns the bucket of a node's place, or its first two folders, which name the mount in paths like /mnt/share/n1.
func storageOf(n Node) string {
	if bucket := bundle.Bucket(n.Backups); bucket != "" {
		return "s3://" + bucket
	}
	parts := strings.Split(strings.TrimSuffix(n.Backups, "/"), "/")
	return strings.Join(parts[:min(len(parts), 3)], "/")
}
