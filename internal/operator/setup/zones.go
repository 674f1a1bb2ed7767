package setup

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/yamlfile"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/placement"
)

// checkZones refuses zones that do not list exactly the nodes and keepers.
func (t *Topology) checkZones(f *config.Faults) {
	if f.Has("zones") {
		return
	}
	nodes := t.members()
	layout := placement.Layout{Nodes: nodes, Keepers: t.Keepers, Zones: t.Zones}
	if unplaced := layout.Unplaced(); len(unplaced) > 0 {
		f.Add("zones", "lacks %s: give every node and keeper a zone", placement.Join(unplaced))
	}
	for _, name := range t.Zones.Names() {
		for i, id := range t.Zones[name] {
			if !slices.Contains(nodes, id) && !t.hasKeeper(id) {
				f.Add(fmt.Sprintf("zones.%s[%d]", name, i), "%q is neither a node nor a keeper", id)
			}
		}
	}
}

func (t *Topology) hasKeeper(id dsv.NodeID) bool {
	return slices.ContainsFunc(t.Keepers.Keepers, func(k dsv.KeeperAddress) bool { return k.Keeper == id })
}

// firstHolders returns the holders of a new cluster. Without zones it returns nil, which leaves them to CONFIG.
func (t *Topology) firstHolders() [][]dsv.NodeID {
	if len(t.Zones) == 0 {
		return nil
	}
	return t.Zones.Spread(t.members(), t.Quorum.N, t.Log.Partitions)
}

// Domains returns the failure domains by the newest CONFIG that the directory knows, as if all nodes were healthy.
func (r *Runner) Domains() ([]dsv.Domain, error) {
	_, conf, err := r.known()
	switch {
	case err != nil || conf.Epoch > 0:
	case len(r.Restore) > 0:
		conf, err = r.Restore[0].Config()
	default:
		_, conf, err = r.t.config()
	}
	if err != nil {
		return nil, err
	}
	domains := r.domains(conf)
	if len(domains) > 0 && !slices.Equal(conf.Members, r.t.members()) {
		return nil, conflict(r.lay.Topology(), "has other nodes than the last CONFIG that the directory knows: ask dsvctl status")
	}
	return domains, nil
}

func (t *Topology) layout(conf meta.Config) placement.Layout {
	return placement.Layout{Quorum: conf.Q, Nodes: conf.Members, Holders: conf.Owners, Keepers: t.Keepers, Zones: t.Zones}
}

func (r *Runner) domains(conf meta.Config) []dsv.Domain {
	layout := r.t.layout(conf)
	layout.Databases = r.databases()
	return layout.Assess(placement.Faults{})
}

// databases returns the nodes on each database server, as far as their files in the directory tell. It knows a server
// only by its address, whereas running nodes ask for its identity.
func (r *Runner) databases() map[string][]dsv.NodeID {
	servers := map[string][]dsv.NodeID{}
	for _, n := range r.t.Nodes {
		var file struct{ Store config.StoreConfig }
		decoder := yamlfile.Decoder{SkipUnknown: true}
		if decoder.Read(r.lay.NodeConfig(n.ID), &file) != nil || len(file.Store.Addresses) == 0 {
			continue
		}
		address := strings.ToLower(slices.Min(file.Store.Addresses))
		server := file.Store.Driver + " " + address
		if host := hostOf(address); host == "" || host == "localhost" || net.ParseIP(host).IsLoopback() {
			server += " on " + n.Host
		}
		servers[server] = append(servers[server], n.ID)
	}
	return servers
}

// tellZones says what the loss of each domain costs in the cluster of the directory.
func (r *Runner) tellZones() {
	domains, err := r.Domains()
	if err != nil {
		r.say("WARNING: the failure domains are not known: %v", err)
	}
	r.tellDomains("Failure domains", domains)
}

func (r *Runner) tellDomains(title string, domains []dsv.Domain) {
	if len(domains) == 0 {
		return
	}
	r.say("%s, if Kafka outlives each (docs/install/zones.md):", title)
	for _, d := range domains {
		if placement.Unsafe(d) {
			r.say("  WARNING: %s", placement.Describe(d))
		} else {
			r.say("  %s", placement.Describe(d))
		}
	}
	r.say("")
}

// placeNewNode puts the node that a change adds into its zone, in the topology in memory.
func (r *Runner) placeNewNode(ch MemberChange) error {
	zones := r.t.Zones
	was := zones.Of(ch.New.ID) // An interrupted run has placed it.
	switch {
	case ch.New.ID == "", ch.Zone == "" && (was != "" || len(zones) == 0):
		return nil
	case len(zones) == 0:
		return dsv.Invalid("--zone", "needs zones in "+r.lay.Topology()+": see docs/install/zones.md")
	case ch.Zone == "":
		return dsv.Invalid("--zone", "is missing: the cluster has the zones "+strings.Join(zones.Names(), ", "))
	case !placement.ValidName(ch.Zone):
		return dsv.Invalid("--zone", "must be "+placement.NameRule)
	case was != "" && was != ch.Zone:
		return dsv.Invalid("--zone", fmt.Sprintf("contradicts %s, which has %s in %s", r.lay.Topology(), ch.New.ID, was))
	case zones[ch.Zone] == nil:
		r.say("%s is a new zone, beside %s", ch.Zone, strings.Join(zones.Names(), ", "))
	}
	r.t.Zones = zones.With(ch.New.ID, ch.Zone)
	return nil
}

// tellDomainChange compares the domains now with those once the leaving node, if there is one, has retired from next.
func (r *Runner) tellDomainChange(now, next meta.Config, leaving dsv.NodeID) {
	if leaving != "" {
		next = next.Retire(leaving)
	}
	r.tellDomains("Failure domains now", r.domains(now))
	r.tellDomains("Failure domains after this change", r.domains(next))
}
