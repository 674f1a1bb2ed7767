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
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// checkZones refuses zones that do not list exactly the nodes and keepers.
func (t *Topology) checkZones(f *config.Faults) {
	if f.Has("zones") {
		return
	}
	nodes := t.Members()
	layout := placement.Layout{Nodes: nodes, Keepers: t.Keepers, Zones: t.Zones}
	if unplaced := layout.Unplaced(); len(unplaced) > 0 {
		f.Add("zones", "lacks %s: give every node and keeper a zone", placement.Join(unplaced))
	}
	for _, name := range t.Zones.Names() {
		for i, id := range t.Zones[name] {
			if !slices.Contains(nodes, id) && !t.HasKeeper(id) {
				f.Add(fmt.Sprintf("zones.%s[%d]", name, i), "%q is neither a node nor a keeper", id)
			}
		}
	}
}

// HasKeeper reports whether one of the keepers has this id.
func (t *Topology) HasKeeper(id dsv.NodeID) bool {
	return slices.ContainsFunc(t.Keepers.Keepers, func(k dsv.KeeperAddress) bool { return k.Keeper == id })
}

// firstHolders returns the holders of a new cluster. Without zones it returns nil, which leaves them to CONFIG.
func (t *Topology) firstHolders() [][]dsv.NodeID {
	if len(t.Zones) == 0 {
		return nil
	}
	return t.Zones.Spread(t.Members(), t.Quorum.N, t.Log.Partitions)
}

// Domains returns the failure domains by the newest CONFIG that the directory knows, as if all nodes were healthy.
func (d *Directory) Domains() ([]dsv.Domain, error) {
	_, conf, err := d.KnownConfigs()
	switch {
	case err != nil || conf.Epoch > 0:
	case d.backupConfig != nil:
		conf = *d.backupConfig
	default:
		_, conf, err = d.Topology.firstConfig()
	}
	if err != nil {
		return nil, err
	}
	domains := d.domains(conf)
	if len(domains) > 0 && !slices.Equal(conf.Members, d.Topology.Members()) {
		return nil, failure.Conflict(d.Layout().Topology(), "lists other nodes than the last cluster configuration in this directory: "+
			"check with dsvctl status")
	}
	return domains, nil
}

func (t *Topology) layout(conf meta.Config) placement.Layout {
	return placement.Layout{Quorum: conf.Q, Nodes: conf.Members, Holders: conf.Holders, Keepers: t.Keepers, Zones: t.Zones}
}

func (d *Directory) domains(conf meta.Config) []dsv.Domain {
	layout := d.Topology.layout(conf)
	layout.Databases = d.databases()
	return layout.Assess(placement.Faults{})
}

// databases returns the nodes on each database server, as far as their files in the directory tell. It knows a server
// only by its address, whereas running nodes ask for its identity.
func (d *Directory) databases() map[string][]dsv.NodeID {
	servers := map[string][]dsv.NodeID{}
	for _, n := range d.Topology.Nodes {
		var file struct{ Store config.StoreConfig }
		decoder := yamlfile.Decoder{SkipUnknown: true}
		if decoder.Read(d.Layout().NodeConfig(n.ID), &file) != nil || len(file.Store.Addresses) == 0 {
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

// printZones prints what the loss of each domain costs in the cluster of the directory.
func (d *Directory) printZones() {
	domains, err := d.Domains()
	if err != nil {
		d.Printf("WARNING: the failure domains are not known: %v", err)
	}
	d.printDomains("Failure domains", domains)
}

func (d *Directory) printDomains(title string, domains []dsv.Domain) {
	if len(domains) == 0 {
		return
	}
	d.Printf("%s, assuming that Kafka survives the loss of each (docs/install/zones.md):", title)
	for _, domain := range domains {
		if placement.Unsafe(domain) {
			d.Printf("  WARNING: %s", placement.Describe(domain))
		} else {
			d.Printf("  %s", placement.Describe(domain))
		}
	}
	d.Printf("")
}

// PrintDomainChange compares the domains now with those once the leaving node, if there is one, has retired from next.
func (d *Directory) PrintDomainChange(now, next meta.Config, leaving dsv.NodeID) {
	if leaving != "" {
		next = next.RemoveMember(leaving)
	}
	d.printDomains("Failure domains now", d.domains(now))
	d.printDomains("Failure domains after this change", d.domains(next))
}
