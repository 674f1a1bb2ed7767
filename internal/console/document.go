package console

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/yamlfile"
)

const (
	notAnObject = "is not one object of names and values"
	notAValue   = "is not a text or a number: use dsvctl secret import"
)

// readJSON reads an object of names and values. A number is stored as it is written.
func readJSON(text []byte) (variables []variable, faults []dsv.Fault) {
	decoder := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true))
	lineAt := func(offset int64) int { return 1 + bytes.Count(text[:offset], []byte("\n")) }
	malformed := func(err error) []dsv.Fault { // The library's own error may quote a value.
		offset := decoder.InputOffset()
		if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
			offset = syntax.ByteOffset
		}
		return append(faults, dsv.Fault{Line: lineAt(offset), Name: "the JSON", Detail: notAnObject})
	}
	if start, err := decoder.ReadToken(); start.Kind() != '{' {
		return nil, malformed(err)
	}
	for {
		token, err := decoder.ReadToken()
		if err != nil {
			return variables, malformed(err)
		}
		if token.Kind() == '}' {
			break
		}
		v := variable{name: token.String(), line: lineAt(decoder.InputOffset())}
		raw, err := decoder.ReadValue()
		if err != nil {
			return variables, malformed(err)
		}
		switch raw.Kind() {
		case '{', '[', 'n':
			faults = append(faults, dsv.Fault{Line: v.line, Name: v.name, Detail: notAValue})
			continue
		case '"':
			value, _ := jsontext.AppendUnquote(make([]byte, 0, len(raw)), raw) // The decoder has checked it.
			v.value = dsv.SecretOf(value)
		default:
			v.value = dsv.SecretOf(bytes.Clone(raw))
		}
		variables = append(variables, v)
	}
	if _, err := decoder.ReadToken(); err != io.EOF {
		return variables, malformed(err)
	}
	return variables, faults
}

// readYAML reads a mapping of names and values. A number or a date is stored as it is written.
func readYAML(text []byte) (variables []variable, faults []dsv.Fault) {
	root, err := yamlfile.Document(text)
	if syntax, ok := errors.AsType[*yamlfile.Error](err); ok {
		return nil, []dsv.Fault{{Line: syntax.Line, Detail: syntax.Cause}}
	}
	if root == nil || root.Kind != yaml.MappingNode {
		return nil, []dsv.Fault{{Name: "the YAML", Detail: notAnObject}}
	}
	for i := 0; i < len(root.Content); i += 2 {
		name, value := root.Content[i], root.Content[i+1]
		isPlain := value.Kind == yaml.ScalarNode && value.Style&yaml.TaggedStyle == 0 && value.ShortTag() != "!!null"
		if !isPlain {
			faults = append(faults, dsv.Fault{Line: name.Line, Name: name.Value, Detail: notAValue})
			continue
		}
		variables = append(variables, variable{name.Value, dsv.SecretOf([]byte(value.Value)), name.Line})
	}
	return variables, faults
}
