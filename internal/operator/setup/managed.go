package setup

import (
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/base/yamlfile"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// copyManaged adds the topology's managed settings to the configuration file of a node. It keeps all other keys and
// the comments, which may be the operator's.
func (d *Directory) copyManaged(path string) error {
	if len(d.Topology.Log.Kafka.ManagedSettings) == 0 {
		return nil
	}
	text, err := textfile.ReadBytes(path, textfile.MaxSize)
	if err != nil {
		return failure.File(path, err)
	}
	if _, err := yamlfile.Document(text); err != nil {
		return failure.File(path, err)
	}
	var document yaml.Node // Unlike its root, it has the comments at both ends of the file.
	if err := yaml.Unmarshal(text, &document); err != nil {
		return failure.File(path, err)
	}
	list := valueAt(&document, "log", "kafka", "managed_settings")
	var have []string
	if list == nil || list.Decode(&have) != nil {
		return failure.Conflict(path, "has no place for the list log.kafka.managed_settings: correct the file, or delete it")
	}
	added := MissingSettings(have, d.Topology.Log.Kafka.ManagedSettings)
	if len(added) == 0 {
		return nil
	}
	if err := list.Encode(append(have, added...)); err != nil {
		return err
	}
	return d.WriteYAML(path, "", &document)
}

// valueAt returns the value at a path of keys, and adds the keys that are missing. It returns nil if something on
// the way is not a mapping.
func valueAt(document *yaml.Node, keys ...string) *yaml.Node {
	if len(document.Content) == 0 {
		return nil
	}
	at := document.Content[0]
	for _, key := range keys {
		if at.ShortTag() == "!!null" {
			*at = yaml.Node{Kind: yaml.MappingNode}
		}
		if at.Kind != yaml.MappingNode {
			return nil
		}
		at = valueOf(at, key)
	}
	return at
}

// valueOf returns the value of a key in a mapping. It adds a missing key, with the value null.
func valueOf(mapping *yaml.Node, key string) *yaml.Node {
	for pair := range slices.Chunk(mapping.Content, 2) {
		if pair[0].Value == key {
			return pair[1]
		}
	}
	value := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null"}
	mapping.Content = append(mapping.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, value)
	return value
}

// MissingSettings returns those of want that are not in have.
func MissingSettings(have, want []string) []string {
	return slices.DeleteFunc(slices.Clone(want), func(name string) bool { return slices.Contains(have, name) })
}
