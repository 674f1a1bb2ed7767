package yamlfile

import (
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/parse"
)

// maxFaults is how many faults Decode reports before it gives up.
const maxFaults = 100

// Errors lists the faults of a text, one a line.
type Errors []*Error

func (list Errors) Error() string {
	lines := make([]string, len(list))
	for i, e := range list {
		lines[i] = e.Error()
	}
	return strings.Join(lines, "\n")
}

// Decoder reads YAML into Go values, by the tags of package yaml. Numbers, durations and times follow package
// parse, whereas the library reads 010 as 8 and knows no days. The zero Decoder refuses unknown keys, repeated keys
// and keys without a value.
type Decoder struct {
	SkipNull    bool // A key without a value counts as left out.
	SkipUnknown bool // Keys that no field has are ignored, as for a file that a later release may have written.

	// Lines has the line of each value that was read, by its path.
	Lines map[string]int

	faults Errors
}

// Decode reads a node of Document or Documents into what into points to. Fields without a key keep their values.
// The error is of type Errors. An UnmarshalYAML method may return it, or an error that continues "KEY: ".
func (d *Decoder) Decode(root *yaml.Node, into any) error {
	if d.Lines == nil {
		d.Lines = map[string]int{}
	}
	d.faults = nil
	d.decode(root, reflect.ValueOf(into).Elem(), "")
	if d.faults == nil {
		return nil
	}
	return d.faults
}

func (d *Decoder) fail(n *yaml.Node, path, cause string) {
	if len(d.faults) < maxFaults {
		d.faults = append(d.faults, &Error{Line: n.Line, Path: path, Cause: cause})
	}
}

func resolved(n *yaml.Node) *yaml.Node { return cmp.Or(n.Alias, n) }

func (d *Decoder) decode(n *yaml.Node, v reflect.Value, path string) {
	n = resolved(n)
	if len(d.faults) == maxFaults || isNull(n) && d.SkipNull {
		return
	}
	if path != "" {
		d.Lines[path] = n.Line
	}
	if isNull(n) {
		d.fail(n, path, "has no value: give one or remove the key")
		return
	}
	switch into := v.Addr().Interface().(type) {
	case *yaml.Node:
		*into = *n
		return
	case yaml.Unmarshaler:
		d.addOwn(n, path, into.UnmarshalYAML(n))
		return
	case encoding.TextUnmarshaler:
		d.decodeScalar(n, v, path)
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		d.decode(n, v.Elem(), path)
	case reflect.Struct:
		d.decodeStruct(n, v, path)
	case reflect.Map:
		d.decodeMap(n, v, path)
	case reflect.Slice:
		d.decodeList(n, v, path)
	default:
		d.decodeScalar(n, v, path)
	}
}

// addOwn records the error of a type that reads itself.
func (d *Decoder) addOwn(n *yaml.Node, path string, err error) {
	if inner, ok := errors.AsType[Errors](err); ok {
		for _, e := range inner {
			d.fail(&yaml.Node{Line: e.Line}, join(path, e.Path), e.Cause)
		}
	} else if _, ok := errors.AsType[*yaml.LoadError](err); ok { // Its text has the value and a type of Go.
		d.fail(n, path, "has a value of the wrong type")
	} else if err != nil {
		d.fail(n, path, err.Error())
	}
}

func (d *Decoder) decodeScalar(n *yaml.Node, v reflect.Value, path string) {
	if err := setScalar(n, v); err != nil {
		d.fail(n, path, err.Error())
	}
}

// setScalar leaves v as it is on an error. A list or a block has an empty Value, which no parser takes.
func setScalar(n *yaml.Node, v reflect.Value) (err error) {
	var value any
	_, readsText := v.Addr().Interface().(encoding.TextUnmarshaler)
	switch {
	case v.Type() == reflect.TypeFor[time.Duration]():
		value, err = parse.Duration(n.Value)
	case v.Type() == reflect.TypeFor[time.Time]():
		value, err = parse.Timestamp(n.Value)
	case v.CanInt() && !readsText:
		high := int64(1)<<(v.Type().Bits()-1) - 1
		value, err = parse.Int(n.Value, -high-1, high)
	case v.CanUint() && !readsText:
		value, err = parse.Uint(n.Value, 0, uint64(1)<<v.Type().Bits()-1)
	case v.CanFloat() && !readsText:
		value, err = parse.Float(n.Value)
	case v.Kind() == reflect.Bool:
		if n.Kind != yaml.ScalarNode || n.Decode(v.Addr().Interface()) != nil {
			return errors.New("must be true or false")
		}
		return nil
	case n.Kind != yaml.ScalarNode:
		return errors.New("must be text. Put it in quotes if it begins with a bracket or has a colon")
	case readsText:
		return v.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(n.Value))
	default:
		var text string // For any other type, the library would silently skip the value <<.
		if v.Kind() != reflect.String || n.Decode(&text) != nil {
			return errors.New("must be text")
		}
		value = text
	}
	if err == nil {
		v.Set(reflect.ValueOf(value).Convert(v.Type()))
	}
	return err
}

func (d *Decoder) decodeList(n *yaml.Node, v reflect.Value, path string) {
	if n.Kind != yaml.SequenceNode {
		d.fail(n, path, "must be a list")
		return
	}
	rows := n.Content
	if d.SkipNull {
		rows = slices.DeleteFunc(slices.Clone(rows), func(row *yaml.Node) bool { return isNull(resolved(row)) })
	}
	v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	for i := 0; i < len(rows) && len(d.faults) < maxFaults; i++ {
		v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
		d.decode(rows[i], v.Index(i), path+"["+strconv.Itoa(i)+"]")
	}
}

func (d *Decoder) decodeMap(n *yaml.Node, v reflect.Value, path string) {
	if n.Kind != yaml.MappingNode {
		d.fail(n, path, "must be a block of keys")
		return
	}
	if v.IsNil() {
		v.Set(reflect.MakeMap(v.Type()))
	}
	d.eachMember(n, path, map[string]bool{}, func(name, value *yaml.Node, path string) {
		key := reflect.New(v.Type().Key()).Elem()
		element := reflect.New(v.Type().Elem()).Elem()
		d.decodeScalar(name, key, path)
		d.decode(value, element, path)
		v.SetMapIndex(key, element)
	})
}

func (d *Decoder) decodeStruct(n *yaml.Node, v reflect.Value, path string) {
	keys := KeysOf(v.Type())
	if n.Kind != yaml.MappingNode {
		d.fail(n, path, "must be a block of keys: "+suggest(keys))
		return
	}
	d.eachMember(n, path, map[string]bool{}, func(name, value *yaml.Node, path string) {
		known := slices.IndexFunc(keys, func(k Key) bool { return k.Name == name.Value })
		switch {
		case known >= 0:
			d.decode(value, v.FieldByIndex(keys[known].Field.Index), path)
		case !d.SkipUnknown:
			d.fail(name, path, "is not a known key: use "+suggest(keys))
		}
	})
}

// eachMember visits the keys of a block that are not taken yet, and then those of the blocks that it merges with <<.
func (d *Decoder) eachMember(block *yaml.Node, path string, taken map[string]bool, visit func(name, value *yaml.Node, path string)) {
	own := map[string]bool{}
	var merged []*yaml.Node
	for i := 0; i < len(block.Content); i += 2 {
		name, value := resolved(block.Content[i]), resolved(block.Content[i+1])
		keyPath := join(path, fmt.Sprintf("%.200s", name.Value))
		switch {
		case name.Kind != yaml.ScalarNode:
			d.fail(name, path, "has a key that is not text: put a value that begins with { in quotes")
		case own[name.Value]:
			d.fail(name, keyPath, "is given twice")
		case name.ShortTag() == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = value.Content
		case name.ShortTag() == "!!merge":
			merged = []*yaml.Node{value}
		case !taken[name.Value]:
			taken[name.Value] = true
			visit(name, value, keyPath)
		}
		own[name.Value] = true
	}
	for _, other := range merged {
		if resolved(other).Kind != yaml.MappingNode {
			d.fail(other, join(path, "<<"), "must name a block of keys")
			continue
		}
		d.eachMember(resolved(other), path, taken, visit)
	}
}

// Key is a field of a struct that has a YAML form.
type Key struct {
	Name       string
	Field      reflect.StructField
	Deprecated bool // by the tag "deprecated"
}

// KeysOf returns the keys of a struct in the order of its fields, with those of its inline structs.
func KeysOf(t reflect.Type) []Key {
	var keys []Key
	for field := range t.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		switch {
		case strings.Contains(options, "inline") && field.Type.Kind() == reflect.Struct:
			for _, k := range KeysOf(field.Type) {
				k.Field.Index = slices.Concat(field.Index, k.Field.Index)
				keys = append(keys, k)
			}
		case name != "-" && field.IsExported():
			name = cmp.Or(name, strings.ToLower(field.Name))
			keys = append(keys, Key{Name: name, Field: field, Deprecated: field.Tag.Get("deprecated") != ""})
		}
	}
	return keys
}

// suggest lists the keys that are not deprecated. A block that takes none is written {}.
func suggest(keys []Key) string {
	var names []string
	for _, k := range keys {
		if !k.Deprecated {
			names = append(names, k.Name)
		}
	}
	return cmp.Or(strings.Join(names, ", "), "{}")
}

func join(path, key string) string {
	if path == "" || key == "" || key[0] == '[' {
		return path + key
	}
	return path + "." + key
}
