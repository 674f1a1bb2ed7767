// Package render fills the values of secret() references into any text, and keeps every other byte.
//
// Whoever may write a secret must not be able to change the rest of a file. So a value has to pass two checks.
// The first looks at the quotes and characters around a reference, and works in any syntax. The second is for
// JSON, YAML, XML and shell scripts: it parses the result, and compares its structure with the template's.
package render

import (
	"bytes"
	"regexp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/dotenv"
)

// Template is a text that was read without a fault.
type Template struct {
	text   []byte
	names  []string
	places []place
}

// Parse reads a template, and lists all its faults. The names of its files help to tell its language.
func Parse(text []byte, names ...string) (*Template, []dsv.Fault) {
	refs, faults := dotenv.ReferencesIn(text)
	t := &Template{text: text, names: names, places: placesOf(text, refs)}
	for _, p := range t.places {
		if detail := p.misplaced(); detail != "" {
			faults = append(faults, p.fault(detail))
		}
	}
	if len(faults) > 0 {
		return nil, faults
	}
	return t, nil
}

// References lists the references in the order of the text.
func (t *Template) References() []dotenv.Ref {
	return lists.Map(t.places, func(p place) dotenv.Ref { return p.Ref })
}

var glued = regexp.MustCompile(`\w(secret\([\w./:@#%-]+)[ |)]`)

// Glued lists what looks like a reference and stays text, because a letter, digit or _ stands before it.
func (t *Template) Glued() []dsv.Fault {
	return lists.Map(glued.FindAllSubmatchIndex(t.text, dotenv.MaxSecret), func(m []int) dsv.Fault {
		return dsv.Fault{
			Line: textfile.Line(t.text, m[0]), Name: string(t.text[m[2]:m[3]]) + ")", Code: dsv.CodeInvalid,
			Detail: "is not filled in, because it stands after a letter, digit or _",
		}
	})
}

// filling is what a reference stands for.
type filling struct {
	meant   []byte // what a program is to read there
	written []byte // that, quoted by the filter
}

// Render returns the filled text, or else faults, which have no part of a value.
func (t *Template) Render(lookup func(dotenv.Ref) (dsv.Secret, bool)) ([]byte, []dsv.Fault) {
	var faults []dsv.Fault
	fillings := make([]filling, len(t.places))
	for i, p := range t.places {
		unfiltered := p.Ref
		unfiltered.Filter = ""
		value, found := lookup(unfiltered)
		f, representable := p.filling(value.Reveal())
		fillings[i] = f
		switch {
		case !found:
			faults = append(faults, p.fault("has no value"))
		case !representable:
			faults = append(faults, p.fault("has bytes that "+string(p.Filter)+" cannot hold: use | b64"))
		case !p.takes(value.Reveal()):
			faults = append(faults, p.fault(p.misfit(value.Reveal())))
		case p.addsQuotes() && t.hasOwnEscapes() && !f.onlyQuoted():
			faults = append(faults, p.fault(foreignEscapes))
		}
	}
	for _, l := range languages {
		if len(faults) == 0 && t.mayBe(l) {
			faults = t.verify(l, fillings)
		}
	}
	if len(faults) > 0 {
		return nil, faults
	}
	return t.fill(fillings), nil
}

// escapedHead is how a template writes the text "secret(" itself.
var escapedHead = regexp.MustCompile(`\b(secret|urlencode)\\(\\*\()`)

func (t *Template) fill(fillings []filling) []byte {
	unescape := func(text []byte) []byte { return escapedHead.ReplaceAll(text, []byte("$1$2")) }
	var pieces [][]byte
	at := 0
	for i, p := range t.places {
		from, to := p.Span()
		pieces = append(pieces, unescape(t.text[at:from]), fillings[i].written)
		at = to
	}
	return bytes.Join(append(pieces, unescape(t.text[at:])), nil)
}
