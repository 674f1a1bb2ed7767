package config

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// DecodeYAML is ParseYAML followed by Decode.
func (f *Faults) DecodeYAML(text []byte, into any) {
	f.Decode(f.ParseYAML(text), into)
}

// ParseYAML returns the root of the one YAML document in text. An empty text gives an empty block, so that the
// checks report each required key as missing. So does a text that is not YAML, which also sets f.Unread.
func (f *Faults) ParseYAML(text []byte) *yaml.Node {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	var first, second yaml.Node
	if err := decoder.Decode(&first); err != nil {
		f.addSyntax(err)
		return &yaml.Node{Kind: yaml.MappingNode}
	}
	if err := decoder.Decode(&second); err != nil {
		f.addSyntax(err)
	} else {
		f.addAt(second.Line, "", "a second YAML document begins here: use one")
	}
	return first.Content[0]
}

// addSyntax records an error of the YAML parser. The end of the text is no fault.
func (f *Faults) addSyntax(err error) {
	if errors.Is(err, io.EOF) {
		return
	}
	f.Unread = true
	f.addAt(0, "", strings.TrimPrefix(err.Error(), "yaml: ")+": this is not YAML")
}

// Decode reads root into the struct that into points to. Fields without a key keep their values. Unknown keys,
// repeated keys, keys without a value and values of the wrong type are recorded as faults.
func (f *Faults) Decode(root *yaml.Node, into any) {
	if f.lines == nil {
		f.lines = map[string]int{}
	}
	f.decode(root, reflect.ValueOf(into).Elem(), "")
}

func (f *Faults) decode(n *yaml.Node, v reflect.Value, path string) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if path != "" {
		f.lines[path] = n.Line
	}
	if n.Tag == "!!null" {
		f.Add(path, "has no value: give one or remove the key")
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		f.decodeBlock(n, v, path)
	case reflect.Slice:
		f.decodeList(n, v, path)
	default:
		f.decodeScalar(n, v, path)
	}
}

func (f *Faults) decodeScalar(n *yaml.Node, v reflect.Value, path string) {
	// The YAML library would truncate a fraction.
	notWhole := v.Kind() == reflect.Int && n.ShortTag() != "!!int"
	if n.Kind != yaml.ScalarNode || notWhole || n.Decode(v.Addr().Interface()) != nil {
		f.Add(path, "must be %s", describeType(v))
	}
}

func describeType(v reflect.Value) string {
	switch v.Interface().(type) {
	case Size:
		return "a size such as 1MiB, 512KiB or a number of bytes"
	case time.Duration:
		return "a duration such as 50ms or 4s"
	case bool:
		return "true or false"
	case float64:
		return "a number such as 0.1"
	case int:
		return "a whole number"
	}
	return "text"
}

func (f *Faults) decodeList(n *yaml.Node, v reflect.Value, path string) {
	if n.Kind != yaml.SequenceNode {
		f.Add(path, "must be a list")
		return
	}
	v.Set(reflect.MakeSlice(v.Type(), len(n.Content), len(n.Content)))
	for i, row := range n.Content {
		f.decode(row, v.Index(i), path+"["+strconv.Itoa(i)+"]")
	}
}

func (f *Faults) decodeBlock(n *yaml.Node, v reflect.Value, path string) {
	keys := keysOf(v.Type())
	if n.Kind != yaml.MappingNode {
		f.Add(path, "must be a block of keys: %s", suggest(keys))
		return
	}
	seen := map[string]bool{}
	for i := 0; i < len(n.Content); i += 2 {
		name := n.Content[i]
		keyPath := join(path, name.Value)
		known := slices.IndexFunc(keys, func(k key) bool { return k.name == name.Value })
		switch {
		case known < 0:
			f.addAt(name.Line, keyPath, "is no key here: use "+suggest(keys))
		case seen[name.Value]:
			f.addAt(name.Line, keyPath, "is given twice")
		default:
			f.decode(n.Content[i+1], v.FieldByIndex(keys[known].field.Index), keyPath)
		}
		seen[name.Value] = true
	}
}

// key is a field of a struct that has a YAML form.
type key struct {
	name       string
	field      reflect.StructField
	deprecated bool
}

// keysOf returns the keys of a struct in the order of its fields.
func keysOf(t reflect.Type) []key {
	var keys []key
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		if name != "-" {
			keys = append(keys, key{name: name, field: field, deprecated: field.Tag.Get("deprecated") != ""})
		}
	}
	return keys
}

// suggest lists the keys that are not deprecated.
func suggest(keys []key) string {
	var names []string
	for _, k := range keys {
		if !k.deprecated {
			names = append(names, k.name)
		}
	}
	return strings.Join(names, ", ")
}

func join(path, key string) string {
	return strings.TrimPrefix(path+"."+key, ".")
}
