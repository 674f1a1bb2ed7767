package dotenv

import (
	"bytes"
	"regexp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Marked is a plain file made ready to be stored.
type Marked struct {
	Text     []byte                // the file, the values of the marked assignments replaced by enc(NAME)
	Values   map[string]dsv.Secret // of each, for Template or the request
	Left     []dsv.Fault           // assignments that were asked for and left as they are, and why
	Settled  []dsv.Fault           // values that readers differ about, and that were taken as they are written
	Requoted []string              // names whose value will be rendered with other quotes than the file had
}

// Mark turns NAME=value into NAME=enc(NAME) for every assignment that pick takes
// (nil takes all), and hands out the values: what `dsvctl env encrypt` does with a
// file that holds plain values. Parse Marked.Text and go on with Template.
//
// Lines with a reference, names alone and the names in except are skipped silently. Left reports the
// other skipped lines: empty values, names that no key can have, and, if pick is nil, values that are
// made of other variables of the file, like "${APP_NAME}/x". The caller shows Left.
//
// Faults are a name that is assigned twice with different values, and a value that
// readers take in two ways, unless literal says that it is meant as it is written.
func (f *File) Mark(pick func(name string) bool, literal bool, except ...string) (Marked, []dsv.Fault) {
	m := Marked{Values: make(map[string]dsv.Secret)}
	var edits []edit
	var faults []dsv.Fault
	excepted := lists.Set(except)
	for _, it := range f.items {
		if !it.plain() || pick != nil && !pick(it.name) || excepted[it.name] {
			continue
		}
		read := it.read(f.text)
		var why string
		switch _, noKey := dsv.ParseKey(it.name); {
		case len(read.value) == 0:
			why = "is empty"
		case noKey != nil:
			why = "cannot be the name of a secret: write enc(OTHER_NAME) in the place of its value, and give that with --value OTHER_NAME=@FILE"
		case pick == nil && len(f.variables(it)) > 0: // to store it would cut it off from them
			why = "is made of other variables"
		}
		if why != "" {
			m.Left = append(m.Left, invalid(it.line, it.name, why))
			continue
		}
		doubted, settled := f.judge(it, read, literal)
		m.Settled = append(m.Settled, settled...)
		if len(doubted) > 0 {
			faults = append(faults, doubted...)
			continue
		}
		if before, ok := m.Values[it.name]; ok && !bytes.Equal(before.Reveal(), read.value) {
			faults = append(faults, invalid(it.line, it.name, "is assigned before with another value: remove one of them"))
			continue
		}
		m.Values[it.name] = dsv.SecretOf(read.value)
		quotes, exact := f.reference(it, read.value)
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

// filledIn is a variable that nobody takes for a part of a password: ${NAME}, with what
// stands for an empty one, $HOME and the like, or the name of one in the file.
var filledIn = regexp.MustCompile(`^\$(?:\{([A-Za-z_]\w*)(?:(:?[-=?+])([^{}]*))?\}|(\w+))$`)

var alwaysSet = regexp.MustCompile(`^(HOME|PWD|USER|npm_package_\w+)$`)
