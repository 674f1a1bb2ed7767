// Package placement works out what the loss of each failure domain costs, and places shards so that it costs little.
// It is pure: nodes and the operator's commands describe a cluster as a [Layout], and get the same answers.
//
// Zones decide nothing in the protocol. They are configuration, and reach the log only as the table of holders.
package placement

import (
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// Zones lists the nodes and keepers of each zone. A node and a keeper with the same ID are in the same zone.
type Zones map[string][]dsv.NodeID

// NameRule says which names ValidName accepts. They include the values of Kubernetes' labels.
const NameRule = "1 to 63 of [a-zA-Z0-9._-]"

// ValidName reports whether a zone may have this name.
func ValidName(name string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	return name != "" && len(name) <= 63 && strings.Trim(name, allowed) == ""
}

// Names returns the names of the zones, sorted.
func (z Zones) Names() []string { return slices.Sorted(maps.Keys(z)) }

// Of returns the zone of a node or keeper, or "" if it has none.
func (z Zones) Of(id dsv.NodeID) string {
	for name, ids := range z {
		if slices.Contains(ids, id) {
			return name
		}
	}
	return ""
}

// Without returns a copy of z that lacks id, and its zone if that becomes empty.
func (z Zones) Without(id dsv.NodeID) Zones {
	rest := Zones{}
	for name, ids := range z {
		for _, other := range ids {
			if other != id {
				rest[name] = append(rest[name], other)
			}
		}
	}
	return rest
}

// With returns a copy of z in which id is in the given zone.
func (z Zones) With(id dsv.NodeID, zone string) Zones {
	all := z.Without(id)
	all[zone] = append(all[zone], id)
	return all
}

// Neighbours counts the holders that are in the zone of id.
func (z Zones) Neighbours(holders []dsv.NodeID, id dsv.NodeID) int {
	return len(among(holders, z[z.Of(id)]))
}

// Count returns the number of zones that have one of the nodes.
func (z Zones) Count(nodes []dsv.NodeID) int {
	count := 0
	for _, ids := range z {
		if len(among(nodes, ids)) > 0 {
			count++
		}
	}
	return count
}

// among returns those of ids that are in set, sorted.
func among(ids, set []dsv.NodeID) []dsv.NodeID {
	var found []dsv.NodeID
	for _, id := range ids {
		if slices.Contains(set, id) {
			found = append(found, id)
		}
	}
	slices.Sort(found)
	return found
}
