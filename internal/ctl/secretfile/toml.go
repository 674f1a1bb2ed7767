package secretfile

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/dsvault/dsv/internal/base/textfile"
)

// readTOML takes the values from the syntax tree, which keeps 1.10 as it is written. The library's decoder is not
// used, because its time grows with the square of the number of keys.
func readTOML(text []byte) (Content, error) {
	r := tomlReader{lines: lineCounter{text: text}, seen: map[string]bool{}}
	var p unstable.Parser
	var table []string
	for p.Reset(text); r.err == nil && p.NextExpression(); {
		switch n := p.Expression(); n.Kind {
		case unstable.Table:
			table = r.table(n, nil).Path
		case unstable.ArrayTable:
			f := r.table(n, nil)
			f.Fault = isList
			r.fields = append(r.fields, f)
			r.seen = map[string]bool{} // Each table of the list has the same names.
			table = f.Path
		case unstable.KeyValue:
			r.assignment(n, table)
		}
	}
	if r.err == nil && p.Error() != nil {
		r.err = tomlError(text, p.Error())
	}
	if r.err != nil {
		return Content{}, r.err
	}
	return Content{Fields: r.fields}, nil
}

func tomlError(text []byte, err error) error {
	offset := len(bytes.TrimRight(text, " \t\n"))
	if located, ok := errors.AsType[*unstable.ParserError](err); ok && len(located.Highlight) > 0 {
		offset = min(offset, max(cap(text)-cap(located.Highlight), 0)) // The highlight is a part of the text.
	}
	line := textfile.Line(text, offset)
	return &Error{line, explain(err.Error(), [][2]string{
		{"nested more than", tooDeep},
		{"escape", `a \ in double quotes does not begin a valid escape: use single quotes`},
		{"string", "a string lacks its closing quote, or has a control character"},
		{"keyword", "a value lacks its quotes"},
		{"key", `the line is not like name = "value" or [table]`},
		{"expected newline", "text follows the end of a value: put all of it in one pair of quotes"},
		{"table", "a comma or a closing bracket is missing"},
		{"array", "a comma or a closing bracket is missing"},
	}, "a value is missing, or lacks its quotes")}
}

type tomlReader struct {
	lines  lineCounter
	fields []Field
	seen   map[string]bool
	err    error // the first; it ends the reading
}

// name returns a field with the line and the dotted key of n, in the table at path.
func (r *tomlReader) name(n *unstable.Node, path []string) Field {
	f := Field{Path: slices.Clone(path)}
	for key := n.Key(); key.Next() && len(f.Path) <= maxDepth; {
		f.Path = append(f.Path, string(key.Node().Data))
		f.Line = r.lines.at(int(key.Node().Raw.Offset))
	}
	return f
}

// table is name for a node that has fields of its own.
func (r *tomlReader) table(n *unstable.Node, path []string) Field {
	f := r.name(n, path)
	r.err = cmp.Or(r.err, checkPath(f.Line, f.Path))
	return f
}

func (r *tomlReader) assignment(n *unstable.Node, path []string) {
	value := n.Value()
	if value.Kind == unstable.InlineTable {
		table := r.table(n, path)
		for inner := value.Children(); r.err == nil && inner.Next(); {
			r.assignment(inner.Node(), table.Path)
		}
		return
	}
	f := r.name(n, path)
	switch {
	case len(f.Path) > maxDepth:
		r.err = &Error{f.Line, tooDeep}
	case r.seen[f.name()]:
		r.err = &Error{f.Line, nameTwice}
	case value.Kind == unstable.Array:
		f.Fault = isList
	default:
		f.Value = string(value.Data)
		f.HasPlaceholder = hasPlaceholder(f.Value)
	}
	r.seen[f.name()] = true
	r.fields = append(r.fields, f)
}
