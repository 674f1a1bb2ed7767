package setup

import (
	"reflect"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/yamlfile"
)

// sharedSections are the sections of a node's configuration that the topology does not set, and that can suit any node.
var sharedSections = []string{"api", "audit", "backup", "cache", "console", "limits", "repair", "telemetry"}

// block has the values of some keys as the operator has written them.
type block map[string]yaml.Node

// sharedSettings returns what the operator has set in the files of most nodes, by section. Without that, a new node
// would serve what the others refuse, keep its audit log for a shorter time, or not believe the load balancer.
func (d *Directory) sharedSettings() map[string]block {
	decoder := yamlfile.Decoder{SkipNull: true}
	files := lists.FilterMap(d.Topology.Nodes, func(n Node) (file block, ok bool) {
		err := decoder.Read(d.Layout().NodeConfig(n.ID), &file) // A folder may be kept elsewhere.
		return file, err == nil
	})
	shared := map[string]block{}
	for _, name := range sharedSections {
		sections := lists.Map(files, func(file block) (section block) {
			if written, ok := file[name]; ok {
				_ = decoder.Decode(&written, &section) // That node refuses to start with a malformed section.
			}
			return section
		})
		if keys := majorityOf(sections); len(keys) > 0 {
			shared[name] = keys
		}
	}
	return shared
}

// majorityOf returns the keys that have one value in most sections, except for a node's own addresses.
func majorityOf(sections []block) block {
	keys := block{}
	for _, section := range sections {
		for key, value := range section {
			alike := lists.Count(sections, func(other block) bool { return reflect.DeepEqual(meaningOf(other[key]), meaningOf(value)) })
			if 2*alike > len(sections) && meaningOf(value) != nil && key != "listen" && key != "advertise" {
				keys[key] = value
			}
		}
	}
	return keys
}

// meaningOf returns a value without its comments and its layout, or nil if there is none.
func meaningOf(n yaml.Node) (value any) {
	_ = n.Decode(&value)
	return value
}
