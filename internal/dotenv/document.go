package dotenv

import (
	"encoding/base64"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/dsvault/dsv"
)

// document writes all assignments as a json, yaml or k8s document, or as a script. Names alone
// are left out, the last of several assignments counts.
func (to Dialect) document(f *File, values [][][]byte) ([]byte, []dsv.Fault) {
	d := to.of()
	all := f.filled(values)
	defer wipe(all)
	var faults []dsv.Fault
	for _, e := range all {
		if text := d.refuses(e.name, e.value); text != "" {
			faults = append(faults, cannotWrite(e.line, e.name, d, text))
		}
	}
	if len(faults) > 0 {
		return nil, faults
	}
	return d.write(to.name, all), nil
}

// mapping is a document of names and strings: one line for each assignment. NAME in
// it is the name of a Kubernetes Secret.
type mapping struct {
	head, indent, comma, tail string
	empty                     string // the whole document without an assignment
	yaml                      bool   // a name that no YAML reads as anything but a string needs no quotes
	base64                    bool   // so are the values
}

const k8sHead = "apiVersion: v1\nkind: Secret\nmetadata:\n  name: NAME\ntype: Opaque\n"

var (
	jsonLayout = &mapping{head: "{\n", indent: "  ", comma: ",", tail: "}\n", empty: "{\n}\n"}
	yamlLayout = &mapping{empty: "{}\n", yaml: true} // strings are those of JSON, which YAML 1.1 and 1.2 read alike
	k8sLayout  = &mapping{head: k8sHead + "data:\n", indent: "  ", empty: k8sHead + "data: {}\n", yaml: true, base64: true}
)

func (l *mapping) write(name string, all []entry) []byte {
	if len(all) == 0 {
		return []byte(strings.ReplaceAll(l.empty, "NAME", name))
	}
	out := []byte(strings.ReplaceAll(l.head, "NAME", name))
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

// yamlString reports a name that every YAML takes for a string.
func yamlString(name string) bool {
	words := " y n yes no on off true false null "
	return shellName(name) && name != "_" && !strings.Contains(words, " "+strings.ToLower(name)+" ")
}

// appendJSON writes a string of JSON that is one of YAML too: what YAML does
// not print is \u and four digits. encoding/json would go through a Go string.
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
