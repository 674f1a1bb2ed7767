package vault

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"slices"
	"unicode/utf8"
)

// entryOf returns a secret's value as the JSON object that clients see, in a new buffer that the caller wipes. marked
// says that the value is marked as JSON. Other text goes into the field "value". Bytes that are not UTF-8 go into
// "value_base64", so that no program mistakes base64 for the value.
func entryOf(value []byte, marked bool) []byte {
	if text := jsontext.Value(value); marked && text.Kind() == '{' && text.IsValid() {
		return bytes.Clone(value)
	}
	if !utf8.Valid(value) {
		encoded := base64.StdEncoding.AppendEncode(nil, value)
		defer clear(encoded)
		return slices.Concat([]byte(`{"value_base64":"`), encoded, []byte(`"}`))
	}
	quoted := quote(value)
	defer clear(quoted)
	return slices.Concat([]byte(`{"value":`), quoted, []byte("}"))
}

// plainOf is the inverse of entryOf for a plain secret, in a new buffer that the caller wipes. A number or a boolean
// gives its text. It returns nil for an entry that no plain secret can stand for.
func plainOf(entry jsonNode) []byte {
	if len(entry.members) != 1 {
		return nil
	}
	name, field := entry.members[0].name, entry.members[0].value
	switch {
	case name == "value" && field.kind == '"':
		return unquote(field.raw)
	case name == "value" && (field.kind == '0' || field.kind == 't' || field.kind == 'f'):
		return bytes.Clone(field.raw)
	case name == "value_base64" && field.kind == '"':
		encoded := unquote(field.raw)
		defer clear(encoded)
		value, err := base64.StdEncoding.AppendDecode([]byte{}, encoded)
		if err == nil {
			return value
		}
		clear(value)
	}
	return nil
}

// mergePatch applies a JSON merge patch (RFC 7396). Members keep their order, and new ones follow.
func mergePatch(old, patch jsonNode) jsonNode {
	if !patch.isObject() {
		return patch
	}
	merged := emptyObject
	merged.members = slices.Clone(old.members)
	index := make(map[string]int, len(old.members))
	for i, m := range old.members {
		index[m.name] = i
	}
	for _, change := range patch.members {
		i, exists := index[change.name]
		if !exists {
			i = len(merged.members)
			merged.members = append(merged.members, jsonMember{name: change.name})
		}
		if change.value.isNull() {
			merged.members[i].value = jsonNode{}
		} else {
			merged.members[i].value = mergePatch(merged.members[i].value, change.value)
		}
	}
	merged.members = slices.DeleteFunc(merged.members, func(m jsonMember) bool { return !m.value.given() })
	return merged
}

// subkeys returns an object with null in place of each value, down to a depth. A depth of 0 is no limit.
func subkeys(entry jsonNode, depth int) jsonNode {
	keys := emptyObject
	for _, m := range entry.members {
		below := nullNode
		if len(m.value.members) > 0 && depth != 1 {
			below = subkeys(m.value, max(depth-1, 0))
		}
		keys.members = append(keys.members, jsonMember{m.name, below})
	}
	return keys
}
