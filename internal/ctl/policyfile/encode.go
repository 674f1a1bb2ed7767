package policyfile

import (
	"slices"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/yamlfile"
)

// NewDocument returns a document to which items can be added.
func NewDocument() Document {
	return Document{map[string]RoleSpec{}, map[string]IssuerSpec{}, map[string]BindingSpec{}}
}

// Encode returns the YAML that [Read] reads. It leaves out empty sections, so that they delete nothing.
func (d Document) Encode() ([]byte, error) { return d.encode(false) }

// encode returns the YAML. If complete is true, it keeps empty sections, which delete all of a cluster's
// items of their kind.
func (d Document) encode(complete bool) ([]byte, error) {
	var root yaml.Node
	if err := root.Encode(d); err != nil {
		return nil, err
	}
	for _, section := range root.Content {
		for _, spec := range section.Content {
			dropUnset(spec)
		}
	}
	if !complete {
		dropUnset(&root)
	}
	inlineLists(&root)
	return yamlfile.Marshal(&root)
}

// dropUnset removes the fields of a mapping that have their zero value.
func dropUnset(mapping *yaml.Node) {
	var kept []*yaml.Node
	for field := range slices.Chunk(mapping.Content, 2) {
		value := field[1]
		hasText := value.Value != "" && value.Value != time.Duration(0).String()
		if hasText || len(value.Content) > 0 {
			kept = append(kept, field...)
		}
	}
	mapping.Content = kept
}

// inlineLists puts each list of texts on one line.
func inlineLists(n *yaml.Node) {
	for _, child := range n.Content {
		if n.Kind == yaml.SequenceNode && child.Kind == yaml.ScalarNode {
			n.Style = yaml.FlowStyle
		}
		inlineLists(child)
	}
}
