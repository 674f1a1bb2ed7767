package restore

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// restoreZones gives a topology without zones those of the backups. Of one with zones, it tells where they differ.
// It never refuses, since zones decide nothing in a restore, and can be named later.
func (r *request) restoreZones() {
	t := &r.Topology
	was := zonesOf(r.Backups)
	unrecorded := !slices.ContainsFunc(r.Backups, func(b backupset.Backup) bool { return b.Zones != nil })
	switch {
	case unrecorded && len(t.Zones) == 0:
		r.printf("The topology has no zones, and backups up to release 0.4 do not record them. " +
			"If the cluster had zones, name them again: see docs/install/zones.md")
	case unrecorded:
	case len(t.Zones) > 0:
		for _, id := range processes(t) {
			if t.Zones.Of(id) != was.Of(id) {
				r.printf("The zone of %s is %s in the topology, and %s in the backups. The topology takes precedence.",
					id, cmp.Or(t.Zones.Of(id), "none"), cmp.Or(was.Of(id), "none"))
			}
		}
	case len(was) > 0:
		r.keepZones(was)
	}
}

// keepZones puts the topology's nodes and keepers into their old zones, if each of them has one.
func (r *request) keepZones(was placement.Zones) {
	t := &r.Topology
	kept := placement.Zones{}
	for _, id := range processes(t) {
		zone := cmp.Or(was.Of(id), was.Of(nodeBeside(t, id)))
		kept[zone] = append(kept[zone], id)
	}
	if unplaced := kept[""]; len(unplaced) > 0 {
		r.printf("WARNING: the zones of the backups (%s) are dropped, since they lack %s. Name them again: see docs/install/zones.md",
			formatZones(was), placement.Join(unplaced))
		return
	}
	t.Zones = kept
	r.printf("The topology has no zones, so those of the backups are kept: %s", formatZones(kept))
}

// zonesOf returns the zones of the newest backup that has some. It leaves out what no configuration can have.
func zonesOf(backups []backupset.Backup) placement.Zones {
	zoned := slices.DeleteFunc(slices.Clone(backups), func(b backupset.Backup) bool { return len(b.Zones) == 0 })
	if len(zoned) == 0 {
		return nil
	}
	newest := slices.MaxFunc(zoned, func(a, b backupset.Backup) int { return a.Time.Compare(b.Time) })
	zones := placement.Zones{}
	for name, ids := range newest.Zones {
		for _, id := range ids {
			if _, err := dsv.ParseNodeID(string(id)); err == nil && placement.ValidName(name) {
				zones[name] = append(zones[name], id)
			}
		}
	}
	return zones
}

// processes returns the ids of the nodes and the keepers, each once.
func processes(t *setup.Topology) []dsv.NodeID {
	ids := t.Members()
	for _, k := range t.Keepers.Keepers {
		if !slices.Contains(ids, k.Keeper) {
			ids = append(ids, k.Keeper)
		}
	}
	return ids
}

// nodeBeside returns a node on the machine of a keeper, or "".
func nodeBeside(t *setup.Topology, keeper dsv.NodeID) dsv.NodeID {
	for _, k := range t.Keepers.Keepers {
		host, _, _ := net.SplitHostPort(k.Addr)
		i := slices.IndexFunc(t.Nodes, func(n setup.Node) bool { return strings.EqualFold(n.Host, host) })
		if k.Keeper == keeper && i >= 0 {
			return t.Nodes[i].ID
		}
	}
	return ""
}

func formatZones(zones placement.Zones) string {
	format := func(name string) string { return name + ": " + placement.Join(zones[name]) }
	return strings.Join(lists.Map(zones.Names(), format), "; ")
}
