package config

import (
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// maxZoneEntries leaves room for a successor of each member and keeper.
const maxZoneEntries = 2 * (maxMembers + keeper.MaxKeepers)

// checkZones accepts IDs that the rest of the file lacks, since members and keepers change without the file.
func checkZones(f *Faults, zones placement.Zones) {
	entries := 0
	for _, ids := range zones {
		entries += max(len(ids), 1)
	}
	if entries > maxZoneEntries {
		f.Add("zones", "has %d entries: at most %d", entries, maxZoneEntries)
		return
	}
	seen := map[dsv.NodeID]string{}
	spellings := map[string]string{}
	for _, name := range zones.Names() {
		path := "zones." + name
		switch other := spellings[strings.ToLower(name)]; {
		case !placement.ValidName(name):
			f.Add("zones", "the name %.80q must be %s", name, placement.NameRule)
			continue
		case other != "":
			f.Add(path, "differs from zone %s only by case: spell a zone in one way", other)
		case len(zones[name]) == 0:
			f.Add(path, "is empty: list its nodes and keepers")
		}
		spellings[strings.ToLower(name)] = name
		for i, id := range zones[name] {
			checkID(f, fmt.Sprintf("%s[%d]", path, i), id, seen)
		}
	}
}
