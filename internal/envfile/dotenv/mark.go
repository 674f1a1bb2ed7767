package dotenv

import (
	"bytes"
	"regexp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Marked is a plain file made ready to be stored.
type Marked struct {
	Text         []byte                // the file, the values of the marked assignments replaced by enc(NAME)
	Values       map[string]dsv.Secret // of each, for Template or the request
	Skipped      []dsv.Fault           // selected assignments that were left as they are, and why
	LiteralNotes []dsv.Fault           // ambiguous values that were taken as they are written
	Requoted     []string              // names whose value will be rendered with other quotes than the file had
}

// EmptyDetail is the detail of an assignment in Marked.Skipped that has no value.
const EmptyDetail = "is empty"

// Mark turns NAME=value into NAME=enc(NAME) for every assignment that pick selects (nil selects all), and
// returns the values. This is what `dsvctl env encrypt` does with a file of plain values. To continue, parse
// Marked.Text and call Template.
//
// Lines with a reference, names without a value and the names in except are skipped silently. Marked.Skipped reports
// the other skipped lines, for the caller to show: empty values, names that no key can have, and, if pick is nil,
// values that are made of other variables of the file, like "${APP_NAME}/x".
//
// A name that is assigned twice with different values is a fault.
// So is an ambiguous value, unless literal says that it is meant as it is written.
func (f *File) Mark(pick func(name string) bool, literal bool, except ...string) (Marked, []dsv.Fault) {
	m := Marked{Values: make(map[string]dsv.Secret)}
	var edits []edit
	var faults []dsv.Fault
	excepted := lists.Set(except)
	for _, it := range f.items {
		if !it.isPlain() || pick != nil && !pick(it.name) || excepted[it.name] {
			continue
		}
		read := it.read(f.text)
		var why string
		switch _, noKey := dsv.ParseKey(it.name); {
		case len(read.value) == 0:
			why = EmptyDetail
		case noKey != nil:
			why = "cannot be the name of a secret: write enc(OTHER_NAME) in place of its value, and give that with --value OTHER_NAME=@FILE"
		case pick == nil && len(f.variables(it)) > 0: // Once stored, it would no longer follow those variables.
			why = "is built from other variables"
		}
		if why != "" {
			m.Skipped = append(m.Skipped, invalid(it.line, it.name, why))
			continue
		}
		ambiguous, notes := f.checkAmbiguity(it, read, literal)
		m.LiteralNotes = append(m.LiteralNotes, notes...)
		if len(ambiguous) > 0 {
			faults = append(faults, ambiguous...)
			continue
		}
		if before, ok := m.Values[it.name]; ok && !bytes.Equal(before.Reveal(), read.value) {
			faults = append(faults, invalid(it.line, it.name, "was already assigned a different value: remove one of them"))
			continue
		}
		m.Values[it.name] = dsv.SecretOf(read.value)
		quotes, exact := f.referenceQuotes(it, read.value)
		if !exact {
			m.Requoted = append(m.Requoted, it.name)
		}
		edits = append(edits, edit{it.outer, []byte(quotes + "enc(" + it.name + ")" + quotes)})
	}
	if len(faults) > 0 {
		for _, v := range m.Values {
			v.Wipe()
		}
		return Marked{}, faults
	}
	m.Text = apply(f.text, edits)
	return m, nil
}

// wholeVariable matches a text that is exactly one variable: ${NAME}, with an optional operator and default, or $NAME.
// The form $NAME could also be part of a password, unless NAME is in the file or matches alwaysSet.
var wholeVariable = regexp.MustCompile(`^\$(?:\{([A-Za-z_]\w*)(?:(:?[-=?+])([^{}]*))?\}|(\w+))$`)

var alwaysSet = regexp.MustCompile(`^(HOME|PWD|USER|npm_package_\w+)$`)
