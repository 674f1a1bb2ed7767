package secretfile

import (
	"bytes"
	"io"
	"regexp"
	"slices"
	"sort"

	"go.yaml.in/yaml/v3"
)

// version12 is a directive that the parser refuses. The versions do not differ in the text of a scalar.
var version12 = regexp.MustCompile(`(?m)^%YAML +1\.2\b`)

func readYAML(text []byte) (Content, error) {
	text = version12.ReplaceAll(text, []byte("%YAML 1.1"))
	roots, err := yamlDocuments(text)
	if err != nil {
		return Content{}, &Error{yamlErrorLine(text), explain(err.Error(), [][2]string{
			{"unknown anchor", "an alias names no anchor: put a value that begins with * in quotes"},
			{"tab character", "a tab is used to indent: use blanks"},
			{"cannot start any token", "a tab is used to indent, or a value that begins with @, % or ` lacks quotes"},
			{"mapping values are not allowed", "the indentation is wrong, or a value with a colon lacks quotes"},
			{"escape", `a \ in double quotes begins no escape: use single quotes`},
			{"hexdecimal", `a \ in double quotes begins no escape: use single quotes`},
			{"unexpected end of stream", "a quote is never closed"},
			{"expected ':'", "a name lacks its colon, or the blank after it"},
			{"expected ','", "a comma or a closing bracket is missing, or a value that begins with a bracket lacks quotes"},
			{"expected key", "the indentation is wrong, or text follows a closing quote"},
			{"control characters", "the line has a control character"},
			{"max depth", tooDeep},
		}, "the indentation is wrong, or a value that begins with a sign lacks quotes")}
	}
	return readDocuments(roots, len(text))
}

// yamlDocuments returns the root of each document that is not empty.
func yamlDocuments(text []byte) (roots []*yaml.Node, _ error) {
	d := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var document yaml.Node
		switch err := d.Decode(&document); {
		case err == io.EOF:
			return roots, nil
		case err != nil:
			return nil, err
		case document.Content[0].ShortTag() != "!!null":
			roots = append(roots, document.Content[0])
		}
	}
}

// yamlErrorLine returns the first line up to which a malformed text has the error that all of it has. The
// parser itself names the beginning of the enclosing block, or no line.
func yamlErrorLine(text []byte) int {
	text = slices.Concat([]byte("\n"), text) // The parser words errors differently for a block in its first line.
	lines := slices.Collect(bytes.Lines(text))
	_, whole := yamlDocuments(text)
	return sort.Search(len(lines)-1, func(last int) bool {
		_, err := yamlDocuments(bytes.Join(lines[:last+1], nil))
		return err != nil && whole != nil && err.Error() == whole.Error()
	})
}
