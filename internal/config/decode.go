package config

import (
	"errors"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/yamlfile"
)

// DecodeYAML is ParseYAML followed by Decode.
func (f *Faults) DecodeYAML(text []byte, into any) {
	f.Decode(f.ParseYAML(text), into)
}

// ParseYAML returns the root of the one YAML document in text. An empty text gives an empty block, so that the checks
// report each required key as missing. So does a text that is not one document, which also sets f.Unparsed.
func (f *Faults) ParseYAML(text []byte) *yaml.Node {
	root, err := yamlfile.Document(text)
	if fault, ok := errors.AsType[*yamlfile.Error](err); ok {
		f.Unparsed = true
		f.addAt(fault.Line, "", fault.Cause)
	}
	if root == nil {
		return &yaml.Node{Kind: yaml.MappingNode}
	}
	return root
}

// Decode reads root into the struct that into points to. Fields without a key keep their values. Unknown keys,
// repeated keys, keys without a value and values of the wrong type are recorded as faults.
func (f *Faults) Decode(root *yaml.Node, into any) {
	if f.lines == nil {
		f.lines = map[string]int{}
	}
	d := yamlfile.Decoder{Lines: f.lines}
	faults, _ := errors.AsType[yamlfile.Errors](d.Decode(root, into))
	for _, fault := range faults {
		f.addAt(fault.Line, fault.Path, fault.Cause)
	}
}
