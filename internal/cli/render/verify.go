package render

import (
	"fmt"
	"path/filepath"
	"slices"
	"sort"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/dotenv"
)

// markerPrefix begins the stand-in for a value. It is a number, which needs no quotes in any language.
const markerPrefix = "7305918264071"

// mayBe reports whether the template's beginning, one of its names or one of its filters suggests a language.
func (t *Template) mayBe(l language) bool {
	for _, name := range t.names {
		extensions := strings.Split(strings.ToLower(filepath.Base(name)), ".")[1:] // like config.yaml.dsv
		if slices.ContainsFunc(extensions, func(e string) bool { return slices.Contains(l.extensions, e) }) {
			return true
		}
	}
	return l.start.Match(t.text) || slices.ContainsFunc(t.places, func(p place) bool { return p.Filter == l.filter })
}

// verify parses the template with a marker for each reference, and again with the values. The two outlines
// must differ in nothing else. It returns a fault for the first reference that breaks this, and none if the
// template is not in that language.
func (t *Template) verify(l language, values []filling) []dsv.Fault {
	markers := make([]filling, len(t.places))
	for i, p := range t.places {
		marker := fmt.Appendf(nil, "%s%06d", markerPrefix, i)
		markers[i] = filling{marker, marker}
		if p.addsQuotes() {
			markers[i], _ = p.filling(marker)
		}
	}
	expected, ok := l.outline(t.fill(markers))
	if !ok {
		return nil
	}
	brokenUpTo := func(last int) bool {
		mixed := slices.Clone(markers)
		var pairs []string
		for i, p := range t.places[:last+1] {
			if p.Filter == dotenv.Raw {
				continue
			}
			mixed[i] = values[i]
			if p.Filter != l.filter { // This language may hold the quoted text as it is, like JSON in a block of YAML.
				pairs = append(pairs, string(markers[i].written), string(values[i].written))
			} else if l.filter == dotenv.YAML && p.addsQuotes() { // YAML in a block of YAML, as in a ConfigMap
				pairs = append(pairs, ": "+string(markers[i].written), ": "+string(values[i].written))
			}
			pairs = append(pairs, string(markers[i].meant), string(values[i].meant))
		}
		got, ok := l.outline(t.fill(mixed))
		return !ok || got != strings.NewReplacer(pairs...).Replace(expected)
	}
	last := len(t.places) - 1
	if !brokenUpTo(last) {
		return nil
	}
	culprit := t.places[sort.Search(last, brokenUpTo)]
	return []dsv.Fault{culprit.fault("has a value that " + l.name + " would read as something else here: " + l.advice)}
}
