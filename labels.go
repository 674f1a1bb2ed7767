package dsv

import (
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Limits of the labels of one secret. Sizes are bytes.
const (
	MaxLabels     = 64
	MaxLabelName  = 128
	MaxLabelValue = 512
)

// MaxLabeledOps is how many operations of one batch may set labels.
const MaxLabeledOps = 8

// Labels is an immutable, well-formed set of names with values, which == compares. The zero value is empty.
// Labels are not secret: every node has them whole.
//
// No label of a secret has an empty value. In a MetadataChange, an empty value removes the label.
// In ListOptions, it matches any value.
type Labels struct {
	s string // each name and each value, ended by a zero byte, in the order of the names
}

// LabelsOf returns the labels in m, or a KindInvalid error that names the field "labels".
func LabelsOf(m map[string]string) (Labels, error) {
	if len(m) > MaxLabels {
		return Labels{}, Invalid("labels", fmt.Sprintf("are more than %d", MaxLabels))
	}
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(m)) {
		value := m[name]
		switch {
		case name == "" || len(name) > MaxLabelName:
			return Labels{}, Invalid("labels", fmt.Sprintf("have a name that is not 1 to %d bytes long", MaxLabelName))
		case len(value) > MaxLabelValue:
			return Labels{}, Invalid("labels", fmt.Sprintf("have a value of more than %d bytes, under %q", MaxLabelValue, name))
		case !plainText(name) || !plainText(value):
			return Labels{}, Invalid("labels", fmt.Sprintf("have a control character or invalid UTF-8, under %q", name))
		}
		b.WriteString(name + "\x00" + value + "\x00")
	}
	return Labels{b.String()}, nil
}

// plainText does not ask whether characters are printable: that changes with Unicode, and all nodes must agree.
func plainText(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// All yields the labels in the order of their names.
func (l Labels) All() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for rest := l.s; rest != ""; {
			var name, value string
			name, rest, _ = strings.Cut(rest, "\x00")
			value, rest, _ = strings.Cut(rest, "\x00")
			if !yield(name, value) {
				return
			}
		}
	}
}

// Map returns the labels in a new map, which is never nil.
func (l Labels) Map() map[string]string { return maps.Collect(l.All()) }

// Get returns the value of a label, or "" if there is none of that name.
func (l Labels) Get(name string) string {
	for n, value := range l.All() {
		if n == name {
			return value
		}
	}
	return ""
}

// Match reports whether l has every label of selector. An empty value there matches any.
func (l Labels) Match(selector Labels) bool {
	for name, want := range selector.All() {
		have := l.Get(name)
		if have == "" || want != "" && have != want {
			return false
		}
	}
	return true
}

// Equal is ==, for libraries that compare structs field by field.
func (l Labels) Equal(other Labels) bool { return l == other }

// IsZero reports whether there are no labels.
func (l Labels) IsZero() bool { return l.s == "" }

// String is "name=value,name=value", for people.
func (l Labels) String() string {
	var pairs []string
	for name, value := range l.All() {
		pairs = append(pairs, name+"="+value)
	}
	return strings.Join(pairs, ",")
}

// MarshalJSON writes an object of strings.
func (l Labels) MarshalJSON() ([]byte, error) { return json.Marshal(l.Map()) }

// UnmarshalJSON reads an object of strings. A null counts as an empty value.
func (l *Labels) UnmarshalJSON(b []byte) (err error) {
	var m map[string]string
	if json.Unmarshal(b, &m) != nil {
		return Invalid("labels", "must be an object of strings")
	}
	*l, err = LabelsOf(m)
	return err
}

// RenewedByLabel names the program that gives a secret its new values. The metrics count the due date of a secret with
// this label only once it has passed, since nobody has to act before.
const RenewedByLabel = "renewed-by"
