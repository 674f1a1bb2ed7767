package secretfile

import (
	"errors"
	"slices"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// readTOML has the decoder check the text, and takes the values from the syntax tree, which keeps 1.10 as it is written.
func readTOML(text []byte) (Content, error) {
	if err := toml.Unmarshal(text, &map[string]any{}); err != nil {
		return Content{}, tomlError(err)
	}
	r := tomlReader{lines: lineCounter{text: text}}
	var p unstable.Parser
	var table []string
	for p.Reset(text); p.NextExpression(); {
		switch n := p.Expression(); n.Kind {
		case unstable.Table:
			table = r.name(n, nil).Path
		case unstable.ArrayTable:
			f := r.name(n, nil)
			f.Fault = isList
			r.fields = append(r.fields, f)
			table = f.Path
		case unstable.KeyValue:
			r.assignment(n, table)
		}
		if len(table) > maxDepth {
			return Content{}, &Error{r.lines.passed + 1, tooDeep}
		}
	}
	return Content{Fields: r.fields}, nil
}

func tomlError(err error) error {
	line := 1
	if located, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ = located.Position()
	}
	return &Error{line, explain(err.Error(), [][2]string{
		{"already", nameTwice},
		{"should be a table", nameTwice},
		{"escape", `a \ in double quotes begins no escape: use single quotes`},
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
}

// name returns a field with the line and the dotted key of n, in the table at path.
func (r *tomlReader) name(n *unstable.Node, path []string) Field {
	f := Field{Path: slices.Clone(path)}
	for key := n.Key(); key.Next(); {
		f.Path = append(f.Path, string(key.Node().Data))
		f.Line = r.lines.at(int(key.Node().Raw.Offset))
	}
	return f
}

func (r *tomlReader) assignment(n *unstable.Node, path []string) {
	f := r.name(n, path)
	switch value := n.Value(); {
	case len(f.Path) > maxDepth:
		f.Fault = "lies too deep"
	case value.Kind == unstable.InlineTable:
		for inner := value.Children(); inner.Next(); {
			r.assignment(inner.Node(), f.Path)
		}
		return
	case value.Kind == unstable.Array:
		f.Fault = isList
	default:
		f.Value = string(value.Data)
	}
	r.fields = append(r.fields, f)
}
