package vault

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"slices"
)

// jsonNode is a parsed JSON value. Its bytes point into the text that it was parsed from, so wiping that text wipes it.
// Only objects are split into members. The zero jsonNode is a value that was not given.
type jsonNode struct {
	kind    jsontext.Kind
	raw     []byte       // of a value that is no object, as it was written
	members []jsonMember // of an object, in their order
}

type jsonMember struct {
	name  string
	value jsonNode
}

// memberBytes is roughly what a parsed member takes in memory.
const memberBytes = 192

var (
	nullNode    = jsonNode{kind: 'n', raw: null}
	emptyObject = jsonNode{kind: '{'}
)

func (n jsonNode) given() bool    { return n.kind != 0 }
func (n jsonNode) isNull() bool   { return n.kind == 'n' }
func (n jsonNode) isObject() bool { return n.kind == '{' }

// get returns the value of a member, or the zero jsonNode.
func (n jsonNode) get(name string) jsonNode {
	for _, m := range n.members {
		if m.name == name {
			return m.value
		}
	}
	return jsonNode{}
}

// parse is parseJSON, with the memory charged to the caller.
func (c *call) parse(text []byte) (jsonNode, error) {
	const shortestMember = len(`"a":1,`)
	members := min(bytes.Count(text, []byte(":")), len(text)/shortestMember)
	if err := c.ChargeMemory(members * memberBytes); err != nil {
		return jsonNode{}, err
	}
	return parseJSON(text)
}

// parseJSON parses one JSON text. Its errors repeat nothing of the text.
func parseJSON(text []byte) (jsonNode, error) {
	const failed = "failed to decode JSON input: "
	in := jsontext.NewDecoder(bytes.NewBuffer(text)) // It reads a bytes.Buffer in place.
	n, err := parseNode(in, text)
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return jsonNode{}, invalid(failed + "unexpected EOF")
	case errors.Is(err, jsontext.ErrDuplicateName):
		return jsonNode{}, invalid(failed+"an object has a name twice, after byte %d", in.InputOffset())
	case err != nil:
		return jsonNode{}, invalid(failed+"invalid syntax or UTF-8 after byte %d", in.InputOffset())
	}
	if _, err := in.ReadToken(); err != io.EOF {
		return jsonNode{}, invalid(failed + "there is more than one value")
	}
	return n, nil
}

func parseNode(in *jsontext.Decoder, text []byte) (jsonNode, error) {
	n := jsonNode{kind: in.PeekKind()}
	if !n.isObject() {
		value, err := in.ReadValue()
		end := int(in.InputOffset())
		n.raw = text[end-len(value) : end]
		return n, err
	}
	if _, err := in.ReadToken(); err != nil {
		return jsonNode{}, err
	}
	for {
		token, err := in.ReadToken()
		if err != nil {
			return jsonNode{}, err
		}
		if token.Kind() == '}' {
			return n, nil
		}
		m := jsonMember{name: token.String()}
		if m.value, err = parseNode(in, text); err != nil {
			return jsonNode{}, err
		}
		n.members = append(n.members, m)
	}
}

// marshal returns the node's text in a new buffer, which is the only copy.
func (n jsonNode) marshal() []byte { return slices.Concat(n.appendParts(nil)...) }

func (n jsonNode) appendParts(parts [][]byte) [][]byte {
	if !n.isObject() {
		return append(parts, n.raw)
	}
	parts = append(parts, []byte("{"))
	for i, m := range n.members {
		var head []byte
		if i > 0 {
			head = append(head, ',')
		}
		head, _ = jsontext.AppendQuote(head, m.name) // The parser has refused invalid UTF-8.
		parts = m.value.appendParts(append(parts, append(head, ':')))
	}
	return append(parts, []byte("}"))
}

// quote returns valid UTF-8 as a JSON string, in a new buffer that is the only copy.
func quote(text []byte) []byte {
	size := len(text) + len(`""`)
	for _, b := range text {
		if b < ' ' || b == '"' || b == '\\' {
			size += len(`u0000`)
		}
	}
	quoted, _ := jsontext.AppendQuote(make([]byte, 0, size), text)
	return quoted
}

// unquote returns the text of a JSON string that the parser has accepted, in a new buffer that is the only copy.
func unquote(quoted []byte) []byte {
	text, _ := jsontext.AppendUnquote(make([]byte, 0, len(quoted)), quoted)
	return text
}
