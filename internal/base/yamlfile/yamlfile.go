// Package yamlfile reads the YAML that people write. It bounds size, depth and aliases, takes time in proportion to
// the text, and gives each fault its line and cause. No fault repeats a value, which may be a secret.
package yamlfile

import (
	"bytes"
	"fmt"

	"go.yaml.in/yaml/v4"
	"go.yaml.in/yaml/v4/plugin/loaderlimits"

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/base/textfile"
)

const (
	maxDepth = 1000
	// maxAliased is how many values aliases may add to a text, beyond one for each of its bytes.
	maxAliased = 1 << 20
)

// Error is one fault of a text.
type Error struct {
	Line  int    // from 1; 0 if the fault has none
	Path  string // of the key, such as quorum.w or nodes[2].name; empty for a fault of the syntax
	Cause string
}

func (e *Error) Error() string {
	text := e.Cause
	if e.Path != "" {
		text = e.Path + ": " + text
	}
	if e.Line > 0 {
		text = fmt.Sprintf("line %d: %s", e.Line, text)
	}
	return text
}

// Read reads a file of at most textfile.MaxSize bytes with Unmarshal. Each error names the file.
func (d *Decoder) Read(name string, into any) error {
	text, err := textfile.Read(name)
	if err != nil {
		return err
	}
	if err := d.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// Unmarshal is Document followed by Decode. A text without a document changes nothing.
func (d *Decoder) Unmarshal(text []byte, into any) error {
	root, err := Document(text)
	if root == nil {
		return err
	}
	return d.Decode(root, into)
}

// Document returns the root of the one document of a text, or nil if there is none. The error is an *Error.
func Document(text []byte) (*yaml.Node, error) {
	roots, err := Documents(text)
	switch {
	case len(roots) == 0:
		return nil, err
	case len(roots) > 1:
		return nil, &Error{Line: roots[1].Line, Cause: "a second YAML document begins here: use one"}
	}
	return roots[0], nil
}

// Documents returns the root of each document that is not empty. The caller limits the size of the text. A walk
// that follows aliases ends, and stays in proportion to the text. The error is an *Error.
func Documents(text []byte) ([]*yaml.Node, error) {
	var documents []yaml.Node
	limits := yaml.WithPlugin(loaderlimits.New(loaderlimits.DepthValue(maxDepth)))
	if err := yaml.Load(asVersion11(text), &documents, yaml.WithAllDocuments(), limits); err != nil {
		return nil, syntaxError(text, err)
	}
	var roots []*yaml.Node
	m := measurer{anchored: map[*yaml.Node]*extent{}, budget: maxAliased + len(text)}
	for _, document := range documents {
		root := document.Content[0]
		if _, err := m.measure(root, 1); err != nil {
			return nil, err
		}
		if !isNull(root) {
			roots = append(roots, root)
		}
	}
	return roots, nil
}

// version12 matches the directive only before a document, since a line of a quoted text may look the same.
var version12 = lazy.Regexp(`(?m)((?:\A|^\.\.\.\s*\n)(?:(?:[ \t]*#.*|%TAG.*|[ \t\r]*)\n)*%YAML[ \t]+)1\.2\b`)

// asVersion11 changes a directive that the parser refuses. The versions do not differ in the text of a scalar.
func asVersion11(text []byte) []byte {
	if !bytes.Contains(text, []byte("%YAML")) {
		return text
	}
	return version12().ReplaceAll(text, []byte("${1}1.1"))
}

// Marshal writes YAML for people to read and edit: indented by two spaces, and without folding long lines.
func Marshal(v any) ([]byte, error) {
	return yaml.Dump(v, yaml.WithV3Defaults(), yaml.WithIndent(2), yaml.WithLineWidth(-1))
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// extent is the size of a value with all its aliases written out.
type extent struct{ values, depth int }

// measurer checks depth and aliases, and visits each node once. The library counts aliases only when it fills Go
// values, and counts the depth of blocks and of brackets apart.
type measurer struct {
	anchored map[*yaml.Node]*extent // nil while the node is being measured
	budget   int                    // values that aliases may still add
}

// anchorName is narrower than the library's rule, which would take the first word of the password &k9$x Lm2 for an anchor.
var anchorName = lazy.Regexp(`^[\w-]+$`)

func (m *measurer) measure(n *yaml.Node, level int) (extent, error) {
	e := extent{values: 1, depth: 1}
	if n.Kind == yaml.AliasNode {
		target, seen := m.anchored[n.Alias]
		if seen && target == nil {
			return e, &Error{Line: n.Line, Cause: "an alias is used inside the value that it refers to"}
		}
		if seen {
			e = *target
		}
		m.budget -= e.values
	}
	if m.budget < 0 {
		return e, &Error{Line: n.Line, Cause: "aliases repeat too many values: nest fewer of them"}
	}
	if level+e.depth-1 > maxDepth {
		return e, &Error{Line: n.Line, Cause: tooDeep}
	}
	if n.Anchor != "" {
		if !anchorName().MatchString(n.Anchor) {
			return e, &Error{Line: n.Line, Cause: "a value that begins with & lacks quotes"}
		}
		m.anchored[n] = nil
	}
	for _, child := range n.Content {
		inner, err := m.measure(child, level+1)
		if err != nil {
			return e, err
		}
		e.values += inner.values
		e.depth = max(e.depth, inner.depth+1)
	}
	if n.Anchor != "" {
		m.anchored[n] = new(e)
	}
	return e, nil
}
