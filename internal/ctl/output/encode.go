package output

import (
	"encoding/json"
	"fmt"
	"regexp"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/yamlfile"
)

// JSON returns v as indented JSON with a final line end. All control characters are escaped.
func JSON(v any) ([]byte, error) {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return nil, err
	}
	b = controls.ReplaceAllFunc(b, func(c []byte) []byte { return fmt.Appendf(nil, `\u%04x`, c[len(c)-1]) })
	return append(b, '\n'), nil
}

// YAML returns v as YAML, with the names and the order that it has in [JSON].
func YAML(v any) ([]byte, error) {
	b, err := JSON(v)
	if err != nil {
		return nil, err
	}
	return yamlOf(b)
}

// JSONOfYAML returns a YAML document as [JSON] does. Its keys must be texts.
func JSONOfYAML(text []byte) ([]byte, error) {
	var v any
	if err := yaml.Unmarshal(text, &v); err != nil {
		return nil, err
	}
	return JSON(v)
}

// controls are the control characters that package json lets through. The last byte of each is its number.
var controls = regexp.MustCompile(`[\x{7f}-\x{9f}]`)

// yamlOf converts JSON to YAML, with the same names and order.
func yamlOf(b []byte) ([]byte, error) {
	var n yaml.Node
	if err := yaml.Unmarshal(b, &n); err != nil {
		return nil, err
	}
	useBlockStyle(&n)
	return yamlfile.Marshal(&n)
}

// oldYAML matches strings that YAML 1.1 parsers may read as another type, judging by their first letter, and that the
// library writes without quotes.
var oldYAML = regexp.MustCompile(`(?is)^(y|n|yes|no|on|off|[^a-z].*)$`)

// useBlockStyle removes JSON's brackets and quotes wherever no version of YAML needs them.
func useBlockStyle(n *yaml.Node) {
	switch {
	case n.Kind == yaml.ScalarNode && n.ShortTag() == "!!str" && oldYAML.MatchString(n.Value):
		n.Style = yaml.DoubleQuotedStyle
	case len(n.Content) > 0 || n.Kind == yaml.ScalarNode:
		n.Style = 0
	}
	for _, c := range n.Content {
		useBlockStyle(c)
	}
}
