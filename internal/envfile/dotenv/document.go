package dotenv

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dsvault/dsv"
)

// document writes all assignments as a json, yaml or k8s document, or as a script. Names without a value are left out.
// Of several assignments to one name, the last counts.
func (to Dialect) document(f *File) ([]byte, []dsv.Fault) {
	d := to.resolved()
	all := f.filled()
	defer wipe(all)
	var faults []dsv.Fault
	for _, e := range all {
		if text := d.rejectReason(e.name, e.value); text != "" {
			faults = append(faults, cannotWrite(e.line, e.name, d, text))
		}
	}
	if len(faults) > 0 {
		return nil, faults
	}
	return d.write(to.name, all), nil
}

// mapping is the layout of a document of names and strings, with one line for each assignment.
type mapping struct {
	head, indent, comma, tail string
	empty                     string // the whole document if there is no assignment
	yaml                      bool   // a name needs no quotes if every YAML parser reads it as a string
	base64                    bool   // the values are encoded in base64
}

var (
	jsonLayout = &mapping{head: "{\n", indent: "  ", comma: ",", tail: "}\n", empty: "{\n}\n"}
	yamlLayout = &mapping{empty: "{}\n", yaml: true} // strings are those of JSON, which YAML 1.1 and 1.2 read alike
)

func (l *mapping) write(_ string, all []entry) []byte {
	if len(all) == 0 {
		return []byte(l.empty)
	}
	out := []byte(l.head)
	for i, e := range all {
		out = append(out, l.indent...)
		if l.yaml && yamlString(e.name) {
			out = append(out, e.name...)
		} else {
			out = appendJSON(out, []byte(e.name))
		}
		out = append(out, ": "...)
		if l.base64 {
			out = append(base64.StdEncoding.AppendEncode(append(out, '"'), e.value), '"')
		} else {
			out = appendJSON(out, e.value)
		}
		if i < len(all)-1 {
			out = append(out, l.comma...)
		}
		out = append(out, '\n')
	}
	return append(out, l.tail...)
}

// yamlString reports whether every YAML parser reads name as a string.
func yamlString(name string) bool {
	words := " y n yes no on off true false null "
	return shellName(name) && name != "_" && !strings.Contains(words, " "+strings.ToLower(name)+" ")
}

// appendJSON appends a JSON string that is valid YAML too: what YAML considers unprintable becomes \u and four digits.
// It avoids encoding/json, which would copy the secret into a Go string.
func appendJSON(out, b []byte) []byte {
	out = append(out, '"')
	for len(b) > 0 { // a string would be a copy that nobody wipes
		r, n := utf8.DecodeRune(b)
		b = b[n:]
		switch {
		case r == '"' || r == '\\':
			out = append(out, '\\', byte(r))
		case r == '\n':
			out = append(out, `\n`...)
		case r < 0x20 || 0x7F <= r && r < 0xA0 || r == 0x2028 || r == 0x2029 || r == 0xFEFF || r == 0xFFFE || r == 0xFFFF:
			out = fmt.Appendf(out, `\u%04x`, r)
		default:
			out = utf8.AppendRune(out, r)
		}
	}
	return append(out, '"')
}

// edit is one replacement in the text.
type edit struct {
	span
	with []byte
}

// apply returns text with the edits made. They must not overlap.
func apply(text []byte, edits []edit) []byte {
	slices.SortFunc(edits, func(a, b edit) int { return cmp.Compare(a.from, b.from) })
	pieces := make([][]byte, 0, 2*len(edits)+1)
	at := 0
	for _, e := range edits {
		pieces = append(pieces, text[at:e.from], e.with)
		at = e.to
	}
	return bytes.Join(append(pieces, text[at:]), nil) // Join allocates once. Growing a slice would leave copies of secrets behind.
}

func byLine(faults []dsv.Fault) []dsv.Fault {
	slices.SortStableFunc(faults, func(a, b dsv.Fault) int { return cmp.Compare(a.Line, b.Line) })
	return faults
}

// referenceQuotes returns the quotes to put around a reference that replaces a plain value, and whether smart then
// writes back the original bytes. If no quotes achieve that, it returns the fewest possible, and smart then chooses
// what most readers agree on.
func (f *File) referenceQuotes(it *item, value []byte) (quotes string, exact bool) {
	was := it.all.of(f.text)
	own := string(f.text[it.outer.from:it.value.from]) // the quote that it has, if any
	for _, q := range [...]string{own, "", `"`, `'`} {
		line := apply(was, []edit{{span{it.outer.from - it.all.from, it.outer.to - it.all.from}, []byte(q + "secret(X)" + q)}})
		probe, faults := f.meter.Parse(line)
		if faults != nil || len(probe.items) != 1 || !probe.items[0].isSingleRef() {
			continue
		}
		probe.crlf = f.crlf
		with, fault := smart.renderItem(probe, probe.items[0], [][]byte{value})
		if fault == nil && bytes.Equal(apply(line, []edit{with}), was) {
			return q, true
		}
	}
	return f.fewestQuotes(it), false
}

// fewestQuotes returns the quotes that a reference needs as the value of an item: none, unless a "#" follows at once,
// which would become part of an unquoted value.
func (f *File) fewestQuotes(it *item) string {
	if it.outer.to < len(f.text) && f.text[it.outer.to] == '#' {
		return `"`
	}
	return ""
}
