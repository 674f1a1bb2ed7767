package dotenv

import (
	"bytes"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
)

// Store is one secret to store.
type Store struct {
	Key   dsv.Key
	Line  int // of the first enc() that asks for it
	Value dsv.Secret
	given bool // Value is the caller's; otherwise it is a copy from the file
}

// Plan is what the enc()s of a file ask for.
type Plan struct {
	Stores       []Store     // one for each name, in the order of the file
	Missing      []Ref       // the enc()s (first of each name) that no source has a plaintext for
	Template     []byte      // the file with only secret()s left; nil while something is missing
	LiteralNotes []dsv.Fault // as in Marked
	Requoted     []string    // assignments whose value will be rendered with other quotes than the file had
}

// Wipe clears the plaintexts that were taken from the file.
func (p Plan) Wipe() {
	for _, s := range p.Stores {
		if !s.given {
			s.Value.Wipe()
		}
	}
}

// Template finds the plaintext of every enc(), and writes the file as it is to
// be kept: enc(NAME) becomes secret(NAME), and so does the assignment NAME=...
// that supplied the plaintext. All else is kept byte for byte.
//
// A missing plaintext is not a fault: a caller with other sources, such as an environment or a prompt, gets it from
// there and calls again. All faults are returned, sorted by line. They are a value for a name that no enc() asks for; a
// literal whose name has a value too; a name with two different plaintexts; and an ambiguous plaintext, unless literal
// says that it is meant as it is written.
func (f *File) Template(values map[string]dsv.Secret, literal bool) (Plan, []dsv.Fault) {
	t := templater{file: f, values: values, literal: literal, stores: make(map[string]int)}
	t.literals()
	for _, r := range f.References() {
		if r.Kind == Enc {
			t.enc(r)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if _, asked := t.stores[name]; !asked {
			t.fault(0, name, "a value was given for it, but no enc() asks for it: store it with dsvctl secret create")
		}
	}
	if len(t.faults) > 0 {
		t.plan.Wipe()
		return Plan{}, byLine(t.faults)
	}
	slices.SortStableFunc(t.plan.Stores, func(a, b Store) int { return a.Line - b.Line })
	if len(t.plan.Missing) == 0 {
		t.plan.Template = apply(f.text, t.edits)
	}
	return t.plan, nil
}

type templater struct {
	file    *File
	values  map[string]dsv.Secret
	literal bool
	stores  map[string]int // name -> index in plan.Stores, -1 for one without plaintext
	plan    Plan
	edits   []edit
	faults  []dsv.Fault
}

func (t *templater) fault(line int, name, text string) {
	t.faults = append(t.faults, invalid(line, name, text))
}

func (t *templater) store(name string, s Store) {
	t.stores[name] = len(t.plan.Stores)
	t.plan.Stores = append(t.plan.Stores, s)
}

// literals stores each enc("literal"). It runs first, so that an enc(NAME) elsewhere finds them.
func (t *templater) literals() {
	f := t.file
	for _, it := range f.items {
		if !it.literal {
			continue
		}
		r := it.refs[0]
		quotes := f.fewestQuotes(it)
		t.edits = append(t.edits, edit{r.at, []byte(quotes + "secret(" + it.name + ")" + quotes)})
		value := it.read(f.text).value
		_, given := t.values[it.name]
		n, twice := t.stores[it.name]
		if given {
			t.fault(it.line, it.name, "has a literal here, and a value was given for it too")
		}
		if !twice {
			t.store(it.name, Store{r.Key, it.line, dsv.SecretOf(value), false})
		} else if !bytes.Equal(t.plan.Stores[n].Value.Reveal(), value) {
			t.fault(it.line, it.name, "was already given a different literal")
		}
	}
}

func (t *templater) enc(r Ref) {
	name := r.Key.String()
	t.edits = append(t.edits, edit{r.at, []byte("secret(" + name + ")")})
	if _, known := t.stores[name]; known {
		return
	}
	if v, ok := t.values[name]; ok {
		t.store(name, Store{r.Key, r.Line, v, true})
		return
	}
	if value, ok := t.assignment(name); ok {
		t.store(name, Store{r.Key, r.Line, dsv.SecretOf(value), false})
		return
	}
	t.stores[name] = -1
	t.plan.Missing = append(t.plan.Missing, r)
}

// assignment takes the plaintext from the plain assignments of name, and
// rewrites them.
func (t *templater) assignment(name string) (value []byte, ok bool) {
	f := t.file
	for _, it := range f.names[name] {
		if !it.isPlain() {
			continue
		}
		read := it.read(f.text)
		ambiguous, notes := f.checkAmbiguity(it, read, t.literal)
		t.plan.LiteralNotes = append(t.plan.LiteralNotes, notes...)
		switch {
		case len(ambiguous) > 0:
			t.faults = append(t.faults, ambiguous...)
		case ok && !bytes.Equal(value, read.value):
			t.fault(it.line, name, "was already assigned a different value")
		}
		value, ok = read.value, true
		quotes, exact := f.referenceQuotes(it, value)
		if !exact {
			t.plan.Requoted = append(t.plan.Requoted, name)
		}
		t.edits = append(t.edits, edit{it.outer, []byte(quotes + "secret(" + name + ")" + quotes)})
	}
	return value, ok
}
