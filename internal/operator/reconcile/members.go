package reconcile

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// adoptMembers gives the topology the members of the confirmed CONFIGs. It leaves a change that this directory has
// begun to the command that completes it, which alone knows the new node's zone and backups.
func (c *comparison) adoptMembers(ctx context.Context, confirmed, known chain) error {
	t := c.dir.Topology
	left := lists.FilterMap(t.Nodes, func(n setup.Node) (setup.Node, bool) { return n, slices.Contains(confirmed.newest.Removed, n.ID) })
	var joined []setup.Node
	for _, a := range confirmed.newest.Addresses {
		isLacking := slices.Contains(confirmed.newest.Members, a.Member) && !slices.Contains(t.Members(), a.Member)
		if !isLacking || slices.Contains(known.newest.Removed, a.Member) {
			continue
		}
		if bytes.Equal(c.dir.MemberKey(a.Member), confirmed.newest.KeyOf(a.Member)) {
			return c.refusePush(fmt.Sprintf("lacks %s, since a dsvctl member command was interrupted: repeat that first", a.Member))
		}
		joined = append(joined, nodeAt(rowAt(a)))
	}
	if len(left)+len(joined) == 0 {
		return nil
	}

	t.Nodes = slices.DeleteFunc(slices.Concat(t.Nodes, joined), func(n setup.Node) bool { return slices.Contains(confirmed.newest.Removed, n.ID) })
	for _, n := range left {
		if !t.HasKeeper(n.ID) {
			t.Zones = t.Zones.Without(n.ID)
		}
	}
	if len(t.Zones) > 0 && len(joined) > 0 {
		c.placeInZones(ctx, &t, joined)
	}
	if err := t.Check(); err != nil {
		return c.refusePush(fmt.Sprintf("cannot take over the cluster's members: correct its nodes and zones by dsvctl member list (%v)", err))
	}
	err := c.edit(func(d *setup.Directory) error {
		d.Topology = t
		if err := markCompromised(d, left, confirmed.newest.Compromised); err != nil {
			return err
		}
		if _, err := d.WriteCustodianCluster(); err != nil {
			return err
		}
		return d.WriteTopology()
	})
	if err != nil {
		return err
	}
	c.Printf("%s has taken over the cluster's members: %v", c.dir.Dir, t.Members())
	return c.compareNodes(ctx) // The new members may know of later changes.
}

// refusePush refuses a topology that lacks members, if the command sends files. The commands that sign a change check
// themselves whether they need those members.
func (c *comparison) refusePush(what string) error {
	if c.Push == nil {
		return nil
	}
	return failure.Conflict(c.dir.Layout().Topology(), what)
}

func rowAt(a meta.Address) config.Member {
	return config.Member{ID: a.Member, API: a.API, Peer: a.Peer, Gossip: a.Gossip}
}

// nodeAt returns the row of the topology for a member.
func nodeAt(m config.Member) setup.Node {
	port := func(address string) int {
		_, text, _ := net.SplitHostPort(address) // The check of the topology names a fault.
		number, _ := strconv.Atoi(text)
		return number
	}
	host, _, _ := net.SplitHostPort(m.API)
	return setup.Node{ID: m.ID, Host: host, Ports: setup.Ports{API: port(m.API), Peer: port(m.Peer), Gossip: port(m.Gossip)}}
}

// placeInZones takes the zones of new nodes from the status, since no CONFIG has them. Without a status, the check of
// the topology fails.
func (c *comparison) placeInZones(ctx context.Context, t *setup.Topology, joined []setup.Node) {
	ctx, cancel := context.WithTimeout(ctx, 3*askTime)
	defer cancel()
	client, err := membership.FirstClient(ctx, c.dir)
	if err != nil {
		return
	}
	defer client.Close()
	status, _ := client.Status(ctx)
	for _, m := range status.Members {
		if m.Zone != "" && slices.ContainsFunc(joined, func(n setup.Node) bool { return n.ID == m.Node }) {
			t.Zones = t.Zones.With(m.Node, m.Zone)
		}
	}
}

// markCompromised marks the hosts of those of some nodes that were removed as compromised, unless a member has taken
// the address. The topology may still name such a host for a keeper or a broker.
func markCompromised(d *setup.Directory, nodes []setup.Node, compromised []dsv.NodeID) error {
	for _, n := range nodes {
		isReused := slices.ContainsFunc(d.Topology.Nodes, func(member setup.Node) bool { return strings.EqualFold(member.Host, n.Host) })
		if !slices.Contains(compromised, n.ID) || isReused {
			continue
		}
		if err := d.MarkCompromised(n); err != nil {
			return err
		}
	}
	return nil
}

// checkRemoved refuses a topology with a node that k machines remember as removed. Sealed nodes show no CONFIGs, from
// which the directory could have learned that.
func (c *comparison) checkRemoved() error {
	for _, id := range c.dir.Topology.Members() {
		remember := lists.Count(c.processes, func(p *process) bool {
			var roster custodian.Roster
			return yaml.Unmarshal(p.roster, &roster) == nil && slices.Contains(roster.Removed, id)
		})
		if remember >= c.k() {
			return c.refuse(fmt.Sprintf("still has the removed node %s, and too few nodes are unsealed to bring it up to date", id))
		}
	}
	return nil
}

// checkKeepers refuses a directory that has never heard of the keepers that k nodes are configured with. It would send
// keys to a former keeper's machine.
func (c *comparison) checkKeepers() error {
	sameKeepers := func(a, b dsv.KeeperSet) bool { return reflect.DeepEqual(lists.Set(a.Keepers), lists.Set(b.Keepers)) }
	heardOf := []dsv.KeeperSet{c.dir.Topology.Keepers}
	for _, n := range c.dir.Topology.Nodes {
		text, _ := textfile.Read(c.dir.Layout().NodeConfig(n.ID)) // A folder may be kept elsewhere.
		heardOf = append(heardOf, parseConfig(text).Keepers)
	}
	unknown := lists.FilterMap(c.processes, func(p *process) (dsv.KeeperSet, bool) {
		text := p.files[bundle.ConfigFile]
		keepers := parseConfig(text).Keepers
		isKnown := slices.ContainsFunc(heardOf, func(own dsv.KeeperSet) bool { return sameKeepers(own, keepers) })
		return keepers, len(keepers.Keepers) > 0 && !isKnown && !c.dir.HasSent(text)
	})
	if _, count := mostCommon(unknown, sameKeepers); count >= c.k() {
		return c.refuse("has other keepers than the nodes' " + bundle.ConfigFile)
	}
	return nil
}

// checkCustodians keeps a new machine from getting other custodians than the cluster has. An installed one has a file
// to compare with, and the operator decides about that.
func (c *comparison) checkCustodians() error {
	isNew := func(m setup.Machine) bool { return m.Node() != "" && c.sendsTo(m) && !c.hasNode(m) }
	if !c.Push.Bundles || !slices.ContainsFunc(c.dir.Machines(), isNew) {
		return nil
	}
	own, _ := textfile.Read(c.dir.Layout().Custodians()) // Without it, all custodians are unknown.
	unknown := lists.FilterMap(c.processes, func(p *process) ([]byte, bool) {
		text := p.files[bundle.CustodiansFile]
		return text, text != nil && !bytes.Equal(text, own) && !c.dir.HasSent(text)
	})
	if _, count := mostCommon(unknown, bytes.Equal); count >= c.k() {
		return c.refuse("has other custodians than the nodes' " + bundle.CustodiansFile)
	}
	return nil
}

// hasNode reports whether a machine has shown the files of a node.
func (c *comparison) hasNode(m setup.Machine) bool {
	return slices.ContainsFunc(c.processes, func(p *process) bool { return p.host == m.Host && p.role == bundle.Node })
}

// parseConfig returns as much of a node's configuration as can be read.
func parseConfig(text []byte) config.Config {
	cfg, _ := config.Parse(text, machine.Services[bundle.Node].Folder, nil)
	return cfg
}

// checkMemberKeys refuses to install a node without the files that another copy has made for it. It also keeps new
// certificates from a machine that lacks the key which another copy has given its node, since it may be stolen.
func (c *comparison) checkMemberKeys() error {
	known, err := c.knownChain()
	if err != nil {
		return err
	}
	for _, m := range c.dir.Machines() {
		id := m.Node()
		if id == "" || !c.sendsTo(m) {
			continue
		}
		own, current := c.dir.MemberKey(id), c.dir.KeyOfMember(id, known.configs, known.newest)
		isReplaced := own != nil && !bytes.Equal(own, current)
		runsWithCurrent := slices.ContainsFunc(c.nodes, func(a answer) bool { return a.id == id && c.provesKnownKey(a, known) })
		lacksFiles := own == nil && (!c.hasNode(m) || !setup.Exists(c.dir.Layout().NodeConfig(id)))
		if isReplaced && !runsWithCurrent || c.Push.Bundles && (isReplaced || lacksFiles) {
			return c.refuse("lacks the member key of " + string(id))
		}
	}
	return nil
}
