package dotenv

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Variable is an assignment with its value filled in.
type Variable struct {
	Name  string
	Value dsv.Secret // a copy that shares no memory
}

// Variables returns the environment that f describes, in its order. f must come from WithVariables.
// Of several assignments to one name the last counts, and names without a value are left out.
// A value that no environment can hold is a fault.
func (f *File) Variables() (out []Variable, faults []dsv.Fault) {
	if len(f.faults) > 0 {
		return nil, slices.Clone(f.faults)
	}
	for _, e := range f.filled() {
		if bytes.IndexByte(e.value, 0) >= 0 {
			faults = append(faults, dsv.Fault{Line: e.line, Name: e.name, Code: dsv.CodeUnprocessable, Detail: "has a NUL byte, which no environment can hold: write the value to a file, with secret(NAME | file)"})
		}
		out = append(out, Variable{e.name, dsv.SecretOf(e.value)})
	}
	return out, faults
}

var gluedReference = regexp.MustCompile(`\w(secret|urlencode)\([\w./:@#%-]+( *\|[^)]*)?\)`)

// GluedReferences lists text that looks like a reference but is none, because a letter, digit or _ precedes it.
// In single quotes, that counts as intended.
func (f *File) GluedReferences() (out []dsv.Fault) {
	for _, it := range f.items {
		if m := gluedReference.Find(it.value.of(f.text)); m != nil && it.quote != '\'' && !it.literal {
			out = append(out, invalid(it.line, it.name, fmt.Sprintf("is not filled in: %s directly follows a letter or digit, so it is read as text. "+
				"Write X=%[1]s in a line above, and ${X} here, or use single quotes if it is text", m[1:])))
		}
	}
	return out
}

// filled lists the assignments with the references replaced by values.
// Of several assignments to one name the last counts, at the position of the first.
func (f *File) filled() []entry {
	var all []entry
	places := make(map[string]int)
	for _, it := range f.items {
		if it.nameOnly {
			continue
		}
		e := entry{name: it.name, line: it.line, parsedValue: it.filledIn(f, it.values())}
		if at, twice := places[it.name]; twice {
			clear(all[at].value)
			all[at] = e
			continue
		}
		places[it.name] = len(all)
		all = append(all, e)
	}
	return all
}

// Only returns f with only the assignments of these names.
// The result is for References, Assignments and Variables, since its text stays complete.
// A secret that is unsafe to embed stays a fault even in a dropped line, since the line of another name may use that value.
func (f *File) Only(names []string) *File {
	out := *f
	kept := lists.Set(names)
	out.items = slices.DeleteFunc(slices.Clone(f.items), func(it *item) bool { return !kept[it.name] })
	return &out
}

// PlainValues returns, by name, the readable text of each value: all but its references.
func (f *File) PlainValues() map[string][]byte {
	out := map[string][]byte{}
	for _, it := range f.items {
		if !it.nameOnly {
			out[it.name] = it.withoutRefs(f).value
		}
	}
	return out
}

// Dropped lists the names that have a value in the text before, but none in after or in the template from
// which after was rendered. It skips lines that it cannot parse. If both texts have such lines, they are not
// .env files, and it returns nil.
func Dropped(before, after, template []byte) (names []string) {
	before = regexp.MustCompile(`(?ms)^([^=#\n]*=[ \t]*)(?:('[^']*'|"(?:\\.|[^"\\])*")|(\x60)[^\x60]+(\x60))`).ReplaceAll(before, []byte("$1$2$3$4")) // lines within back-ticks are a value, and must not be shown
	old, oldFaults := templateGrammar.scan(before)
	next, faults := smartGrammar.scan(after)
	if len(oldFaults) > 0 && len(faults) > 0 {
		return nil
	}
	meant, _ := templateGrammar.scan(template)
	kept := map[string]bool{}
	for _, st := range append(next, meant...) {
		kept[st.name] = kept[st.name] || st.value.to > st.value.from
	}
	for _, st := range old { // the last line of a key in base64 is no name, and must not be shown
		if len(bytes.Trim(st.value.of(before), "=")) > 0 && !kept[st.name] {
			names, kept[st.name] = append(names, st.name), true
		}
	}
	return names
}
