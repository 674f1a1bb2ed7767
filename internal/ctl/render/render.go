// Package render fills the values of secret() references into any text, so that the program that reads the
// text gets exactly those values. Whoever may write a secret must not be able to change the rest of the file.
//
// The template is parsed with a marker for each reference, which reveals the string that holds the reference: a [field].
// The field's language escapes the value, and the result is parsed again and compared with the template.
// A string may hold another document, such as a command line, which is filled in the same way.
// Where no parser knows a place, a value may only have characters that are harmless in any common syntax.
//
// Templates have no loops or conditions, so all names are known before the first read and come from one snapshot.
package render

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Template is a text that was read without a fault.
type Template struct {
	refs   []dotenv.Ref
	root   *document
	encode func(string) []byte
}

// Parse reads a template as it was saved, and lists all its faults.
// names are the names of its files, which help to detect its language. The last one counts most.
func Parse(saved []byte, names ...string) (*Template, []dsv.Fault) {
	text := textfile.Decode(saved)
	refs, faults := dotenv.ReferencesIn(text)
	if len(refs) > dotenv.MaxSecret {
		return nil, []dsv.Fault{{
			Line: refs[dotenv.MaxSecret].Line, Code: dsv.CodeTooLarge,
			Detail: fmt.Sprintf("the template has %d secret(), but one file can read at most %d: split it", len(refs), dotenv.MaxSecret),
		}}
	}
	if at := bytes.Index(text, []byte(markerPrefix)); at >= 0 {
		faults = append(faults, dsv.Fault{
			Line: textfile.Line(text, at), Code: dsv.CodeInvalid,
			Detail: "has the digits " + markerPrefix + ", which dsvctl render reserves: store them as a secret",
		})
	}
	if len(faults) == 0 {
		faults = gluedFaults(text, refs)
	}
	if len(faults) > 0 {
		return nil, faults
	}
	marked := mark(text, refs)
	root := &document{text: marked, places: placesOf(marked, refs)}
	if err := root.parse(hintsOf(root.places, names...), refs, 0); err != nil {
		return nil, []dsv.Fault{{Line: 1, Code: dsv.CodeTooLarge, Detail: err.Error()}}
	}
	for _, p := range root.places {
		if detail := p.misplaced(); detail != "" {
			faults = append(faults, p.fault(detail))
		}
	}
	if len(faults) > 0 {
		return nil, faults
	}
	return &Template{refs: refs, root: root, encode: encoderOf(saved, marked)}, nil
}

// escapedHead matches the escape with which a template writes the literal text "secret(".
var escapedHead = regexp.MustCompile(`(secret|(?:\b|\\[nrt])urlencode)\\(\\*\()`)

// mark returns the text with a marker for each reference.
func mark(text []byte, refs []dotenv.Ref) string {
	var out strings.Builder
	keep := func(piece []byte) {
		if bytes.Contains(piece, []byte(`\(`)) {
			piece = escapedHead.ReplaceAll(piece, []byte("$1$2"))
		}
		out.Write(piece)
	}
	at := 0
	for i, r := range refs {
		from, to := r.Span()
		keep(text[at:from])
		out.WriteString(marker(i))
		at = to
	}
	keep(text[at:])
	return out.String()
}

// References lists the references in the order of the text.
func (t *Template) References() []dotenv.Ref { return slices.Clone(t.refs) }

// gluedReference matches what would be a reference if no word stood right before it. A call like get_secret(NAME) has
// that word in the first group.
var gluedReference = regexp.MustCompile(`(?:((?:\b|_)(?:get|set|read|load|fetch|lookup)_?)|\w)(secret\([\w./:@#%-]+)[ |)]`)

// gluedFaults lists the references that would reach the program as text.
func gluedFaults(text []byte, refs []dotenv.Ref) []dsv.Fault {
	line, at := 1, 0
	return lists.FilterMap(gluedReference.FindAllSubmatchIndex(text, dotenv.MaxSecret), func(m []int) (dsv.Fault, bool) {
		_, filled := slices.BinarySearchFunc(refs, m[4], func(r dotenv.Ref, at int) int {
			from, _ := r.Span()
			return from - at
		})
		line, at = line+bytes.Count(text[at:m[0]], []byte("\n")), m[0]
		return dsv.Fault{
			Line: line, Name: string(text[m[4]:m[5]]) + ")", Code: dsv.CodeInvalid,
			Detail: `directly follows a letter, digit or _, so it would not be filled in: store those as part of the value, or write secret\( if it is text`,
		}, !filled && m[2] < 0
	})
}

// Values returns a copy of what each reference stands for, or else faults. No fault has a part of a value.
func (t *Template) Values(lookup func(dotenv.Ref) (dsv.Secret, bool)) (values []string, faults []dsv.Fault) {
	values = make([]string, len(t.refs))
	for i, p := range t.root.places {
		unfiltered := p.Ref
		unfiltered.Filter = ""
		secret, found := lookup(unfiltered)
		value := secret.Reveal()
		filtered, representable := p.Filter.Apply(value)
		switch {
		case !found:
			faults = append(faults, p.fault("has no value"))
		case !representable:
			faults = append(faults, p.fault(cannotHold(string(p.Filter))))
		case p.Encoded && (string(value) == "." || string(value) == ".."):
			faults = append(faults, p.fault("has a value that would change the path of a URL: store another"))
		case p.Encoded:
			value = dotenv.URLEncode(filtered)
		case p.Filter == dotenv.Base64:
			value = filtered
		}
		values[i] = string(value)
	}
	if len(faults) > 0 {
		return nil, faults
	}
	return values, nil
}

// Render returns the text with those values, or else faults.
func (t *Template) Render(values []string) ([]byte, []dsv.Fault) {
	subs, faults := t.root.fill(values)
	if len(faults) == 0 {
		faults = t.root.misreadings(values)
	}
	if len(faults) > 0 {
		return nil, faults
	}
	return t.encode(t.root.assemble(subs, func(*substitution) bool { return true })), nil
}

func cannotHold(language string) string {
	return "has bytes that " + language + " cannot hold: use | b64"
}
