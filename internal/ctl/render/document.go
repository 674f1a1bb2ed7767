package render

import (
	"errors"
	"slices"
	"sort"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// document is a template, or the content of one of its strings, with a marker for each reference.
type document struct {
	text   string
	places []place
	hints  hints
	nested bool
	isEnv  bool // it is a .env file

	language *language // nil if no parser reads the text
	detected bool      // the language was detected from a name or the text, and not only from a filter
	outline  string
	fields   []*field
}

// maxNesting bounds the documents inside documents, each of which is parsed again.
const maxNesting = 4

// parse finds the document's language and its fields.
func (d *document) parse(h hints, refs []dotenv.Ref, depth int) error {
	d.hints, d.nested = h, depth > 0
	d.isEnv = !d.nested && h.isEnvFile(d.text)
	detected, suggested := h.candidates(d.text)
	for _, l := range slices.Concat(detected, suggested) {
		s := scan{text: d.text}
		err := l.scan(&s, h)
		if errors.Is(err, errTooDeep) {
			return err
		}
		if err == nil {
			d.language, d.outline = l, s.outline.String()
			d.detected = slices.Contains(detected, l)
			return d.attachFields(s.fields, refs, depth)
		}
	}
	return nil
}

// attachFields gives the fields their references, and parses the documents that are nested in them.
func (d *document) attachFields(fields []*field, refs []dotenv.Ref, depth int) error {
	hasFilter := func(p place) bool { return slices.Contains(d.language.filters, p.Filter) }
	for _, f := range fields {
		f.places = placesOf(f.text, refs)
		// Nearly any text parses as a script, so | sh proves the language only for its own word.
		unproven := d.language == &shellLanguage && !d.detected && !slices.ContainsFunc(f.places, hasFilter)
		if unproven || len(f.places) == 0 {
			continue
		}
		d.fields = append(d.fields, f)
		if h, ok := f.innerHints(d.language); ok && depth < maxNesting {
			inner := &document{text: f.text, places: f.places}
			if err := inner.parse(h, refs, depth+1); err != nil {
				return err
			}
			if len(inner.fields) > 0 {
				f.inner = inner
			}
		}
	}
	return nil
}

// substitution is what one reference of a document is replaced with.
type substitution struct {
	place
	value    string // of the secret, after | b64 and | urlencode
	intended string // what the document's parser is to read there
	written  string // the text that is written to achieve that

	quoted        string   // the filter's output, if this parser is the one that removes its quotes
	needsNoEscape bool     // intended can be written here without an escape
	unchecked     bool     // it is left out when the result is parsed again
	rewrite       *rewrite // replaces the whole field, so that written is not used
}

// rewrite replaces a span of a document, for a value that needs other quotes than the template has.
type rewrite struct {
	from, to int
	text     string
}

// filtered returns the value as its filter writes it.
func (f *substitution) filtered() string {
	if f.isEncoded() {
		return f.value
	}
	out, _ := f.Filter.Apply([]byte(f.value)) // Values has refused what the filter cannot hold.
	return string(out)
}

// substitutions are in the order of their references.
type substitutions []*substitution

// of returns the substitution for the reference with that index, or nil.
func (all substitutions) of(index int) *substitution {
	if i, ok := slices.BinarySearchFunc(all, index, func(f *substitution, index int) int { return f.index - index }); ok {
		return all[i]
	}
	return nil
}

// in returns text with the marker of each of these substitutions replaced by what part returns. Other markers stay.
func (all substitutions) in(text string, part func(*substitution) string) string {
	return substitute(text, func(index int) string {
		if f := all.of(index); f != nil {
			return part(f)
		}
		return marker(index)
	})
}

func intended(f *substitution) string { return f.intended }
func written(f *substitution) string  { return f.written }

// fill computes the substitution for each reference. values has the values for the whole template.
func (d *document) fill(values []string) (all substitutions, faults []dsv.Fault) {
	for _, p := range d.places {
		all = append(all, &substitution{place: p, value: values[p.index]})
		if d.isEnv && p.isMisreadInEnv(values[p.index]) {
			faults = append(faults, p.fault(misreadInEnv+useEnvRender))
		}
	}
	inField := make(map[*substitution]bool, len(all))
	for _, f := range d.fields {
		own := lists.Map(f.places, func(p place) *substitution { return all.of(p.index) })
		if slices.ContainsFunc(own, func(x *substitution) bool { return x == nil || inField[x] }) {
			continue // Escapes of the template have spelled a marker.
		}
		for _, x := range own {
			inField[x] = true
		}
		faults = append(faults, f.fill(d, own, values)...)
	}
	for _, x := range all {
		if inField[x] {
			continue
		}
		if detail := d.fillUnparsed(x); detail != "" {
			faults = append(faults, x.fault(detail))
		}
	}
	if len(faults) > 0 {
		return nil, faults
	}
	return all, d.verify(all)
}

// assemble returns the text with the chosen substitutions applied, and the markers of the others left in place.
func (d *document) assemble(all substitutions, chosen func(*substitution) bool) string {
	var out strings.Builder
	done := 0
	for _, f := range all {
		if f.at < done || !chosen(f) {
			continue
		}
		r := rewrite{f.at, f.at + markerSize, f.written}
		if f.rewrite != nil {
			r = *f.rewrite
		}
		out.WriteString(d.text[done:r.from])
		out.WriteString(r.text)
		done = r.to
	}
	return out.String() + d.text[done:]
}

// verify parses the result, whose outline must differ from the template's only in the values.
// It returns a fault for the first reference that breaks this.
func (d *document) verify(all substitutions) []dsv.Fault {
	if d.outline == "" {
		return nil
	}
	brokenUpTo := func(last int) bool {
		chosen := func(f *substitution) bool {
			if f.rewrite != nil {
				return f.rewrite.from <= all[last].at
			}
			return !f.unchecked && f.at <= all[last].at
		}
		expected := all.in(d.outline, func(f *substitution) string {
			if chosen(f) {
				return f.intended
			}
			return marker(f.index)
		})
		s := scan{text: d.assemble(all, chosen)}
		return d.language.scan(&s, d.hints) != nil || s.outline.String() != asUTF8(expected)
	}
	last := len(all) - 1
	if last < 0 || !brokenUpTo(last) {
		return nil
	}
	return []dsv.Fault{all[sort.Search(last, brokenUpTo)].fault("has a value that " + d.language.name +
		" would be misread here: make the reference a string of its own, in double quotes")}
}
