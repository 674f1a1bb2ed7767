package secretfile

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"

	"github.com/tailscale/hujson"
	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/textfile"
)

// maxCommented bounds JSON with comments, whose parser takes much memory.
const maxCommented = 256 << 10

// readJSON also accepts comments and trailing commas, as .NET does, and several outputs of a tool in a row.
func readJSON(text []byte, format Format) (Content, error) {
	roots, err := jsonDocuments(text)
	if err != nil && len(text) <= maxCommented {
		standard, malformed := hujson.Standardize(append(text, '\n')) // It keeps all offsets.
		if malformed != nil {
			line := 1
			_, _ = fmt.Sscanf(malformed.Error(), "hujson: line %d", &line) // Each of its errors begins so.
			return Content{}, jsonError(text, line, malformed)
		}
		roots, err = jsonDocuments(standard)
	}
	if err != nil {
		return Content{}, err
	}
	if len(roots) > 1 && (format == PlainJSON || toolOutputsOf(roots) == nil) {
		return Content{}, &Error{roots[1].Line, textFollows}
	}
	return readDocuments(roots, len(text), format)
}

// jsonDocuments returns each value at the top of a text.
func jsonDocuments(text []byte) (roots []*yaml.Node, _ error) {
	d := jsontext.NewDecoder(bytes.NewBuffer(text))
	lines := &lineCounter{text: text}
	for {
		root, err := jsonNode(d, lines)
		if err == io.EOF {
			return roots, nil
		}
		if err != nil {
			offset := d.InputOffset()
			if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
				offset = syntax.ByteOffset
			}
			return nil, jsonError(text, textfile.Line(text, min(int(offset), len(text))), err)
		}
		if roots = append(roots, root); len(roots) > MaxEntries { // No sign stands between them.
			return nil, &Error{root.Line, tooManyEntries}
		}
	}
}

// isJSONObject reports whether a value can be marked as a JSON secret.
func isJSONObject(value string) bool {
	v := jsontext.Value(value)
	return v.Kind() == '{' && v.IsValid()
}

const textFollows = "text follows the end of the object"

func jsonError(text []byte, line int, err error) error {
	last := textfile.Line(text, len(bytes.TrimRight(text, " \t\n")))
	return &Error{min(line, last), explain(err.Error(), [][2]string{
		{`invalid literal: "`, `a string lacks its closing quote, or has a line end, a tab or a lone \ in it`},
		{"duplicate object member", nameTwice},
		{"after object value", "a comma or } is missing here or in the line above"},
		{"after array", "a comma or ] is missing here or in the line above"},
		{"after object name", "a colon is missing after a name"},
		{"after top-level value", textFollows},
		{"surrogate", `a \u escape is only half of a character`},
		{"EOF", "the file ends before a quote or bracket is closed"},
	}, "a name or value is missing, or lacks its double quotes")}
}

// jsonNode reads the next value into a YAML node, so that both formats share one tree.
// The YAML parser itself does not accept all of JSON.
func jsonNode(d *jsontext.Decoder, lines *lineCounter) (*yaml.Node, error) {
	token, err := d.ReadToken()
	if err != nil {
		return nil, err
	}
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: token.String(), Line: lines.at(int(d.InputOffset()))}
	switch token.Kind() {
	case '{':
		n.Kind = yaml.MappingNode
	case '[':
		n.Kind = yaml.SequenceNode
	case 'n':
		n.Tag = "!!null"
	}
	if n.Kind == yaml.ScalarNode {
		return n, nil
	}
	for d.PeekKind() != '}' && d.PeekKind() != ']' {
		child, err := jsonNode(d, lines)
		if err != nil {
			return nil, err
		}
		n.Content = append(n.Content, child)
	}
	_, err = d.ReadToken()
	return n, err
}
