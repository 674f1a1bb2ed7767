package dotenv

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/base/lists"
)

// variableInText matches a variable in the text of a value, including one that a back-slash escapes.
var variableInText = regexp.MustCompile(`\\?\$(?:\{([A-Za-z_]\w*)(?:(:?[-=?+])([^{}]*))?\}|(\w+))`)

// maxFilled limits the total size of all values with variables in one file.
// It is more than an environment holds, and stops values that double from line to line.
const maxFilled = 4 << 20

// WithVariables returns f with the values from lookup. It also turns each variable that programs expand, like
// "${APP_NAME}", into a reference, so all rules for secrets in a value apply to variables too. A variable's value comes
// from the lines above, or from getenv if f does not assign it. A value stays as it is written if one of its variables
// is not set, or if its $ may be part of a password.
func (f *File) WithVariables(lookup func(Ref) (dsv.Secret, bool), getenv func(string) (string, bool)) *File {
	return f.WithOverrides(lookup, getenv, nil)
}

// WithOverrides is like WithVariables for a file of which a later one overrides variables. Their new values count
// wherever the line of another name uses them.
func (f *File) WithOverrides(lookup func(Ref) (dsv.Secret, bool), getenv func(string) (string, bool), overrides map[string]string) *File {
	out := f.withValues(lookup)
	if len(out.faults) > 0 {
		return out
	}
	v := variables{f, getenv, overrides, map[string][]byte{}, map[string]Ref{}, map[string]int{}, maxFilled}
	assigned := map[string]bool{}
	for _, it := range out.items {
		v.seen[it.name]++
		if it.nameOnly { // inherited
			if value, ok := getenv(it.name); ok && !assigned[it.name] {
				v.above[it.name] = []byte(value)
			}
			continue
		}
		assigned[it.name] = true
		found, ok := v.find(it)
		if !ok {
			v.above[it.name] = nil
			continue
		}
		it.refs = append(it.refs, found...)
		slices.SortFunc(it.refs, func(a, b Ref) int { return a.at.from - b.at.from })
		v.above[it.name] = append([]byte{}, it.filledIn(f, it.values()).value...)
		delete(v.refs, it.name)
		if it.isSingleRef() && it.refs[0].Kind == Secret {
			v.refs[it.name] = it.refs[0]
		}
	}
	out.faults = f.embeddingFaults(lookup)
	return out
}

// withValues returns a copy of f in which each reference has its value.
func (f *File) withValues(lookup func(Ref) (dsv.Secret, bool)) *File {
	out := *f
	out.items = lists.Map(f.items, func(it *item) *item { return &item{it.statement, slices.Clone(it.refs)} })
	for _, it := range out.items {
		for n, r := range it.refs {
			v, ok := lookup(r)
			if !ok {
				out.faults = append(out.faults, dsv.Fault{Line: r.Line, Name: r.ID(), Code: dsv.CodeNotFound,
					Detail: "has no value, or has the json filter on a value that is not UTF-8: use b64 for that"})
			}
			it.refs[n].value = v
		}
	}
	return &out
}

// Needs lists names and the variables that their values are made of.
func (f *File) Needs(names []string) []string {
	out := slices.Clone(names)
	needed := lists.Set(names)
	for i := range slices.Backward(f.items) {
		if !needed[f.items[i].name] {
			continue
		}
		for _, m := range f.variables(f.items[i]) {
			name := string(m[1]) + string(m[4])
			out = append(out, name)
			needed[name] = true
		}
	}
	return out
}

// Uses lists the variables that the lines of a name have in their own text.
func (f *File) Uses(name string) (used []string) {
	for _, it := range f.names[name] {
		for _, m := range f.variables(it) {
			used = append(used, string(m[1])+string(m[4]))
		}
	}
	return used
}

// ReferencesOf lists the references in the lines of a name.
func (f *File) ReferencesOf(name string) []Ref {
	return slices.Concat(lists.Map(f.names[name], func(it *item) []Ref { return it.refs })...)
}

// Repurposes reports whether a line gives a name any other value than the secret of that name, as it is stored.
func (f *File) Repurposes(name string) bool {
	return slices.ContainsFunc(f.names[name], func(it *item) bool {
		if !it.isSingleRef() {
			return true
		}
		r := it.refs[0]
		return r.ValueID() != name || r.Filter != "" || r.Encoded || r.AsFile
	})
}

// variables returns the matches of wholeVariable for the variables of an item. It returns none if any of them could be
// part of a password instead. ${NAME} is certainly a variable, and so is $NAME if the file assigns NAME and no letter
// or digit precedes the $.
func (f *File) variables(it *item) [][][]byte {
	own := it.withoutRefs(f) // empty for a name alone, and for a literal
	if !own.expands() {
		return nil
	}
	var out [][][]byte
	behind := 0 // the end of the previous variable
	for _, a := range own.active {
		m := wholeVariable.FindSubmatch(a.of(own.value))
		if m == nil || len(m[4]) > 0 && (!f.assigned(string(m[4])) && !alwaysSet.Match(m[4]) || a.from > behind && wordByte(own.value[a.from-1]) && own.value[a.from-1] != '_') {
			return nil
		}
		out = append(out, m)
		behind = a.to
	}
	return out
}

type variables struct {
	*File
	getenv func(string) (string, bool)
	later  map[string]string // the overrides
	above  map[string][]byte // the values of earlier lines; nil for a value that is not expanded
	refs   map[string]Ref    // for those values that are a single secret
	seen   map[string]int    // how many earlier lines have each name
	left   int               // what remains of maxFilled
}

// find returns a reference for each variable of an item. ok is false if a variable has no value.
func (v *variables) find(it *item) (found []Ref, ok bool) {
	want := v.variables(it)
	if len(want) == 0 {
		return nil, true
	}
	if len(want) > MaxSecret {
		return nil, false
	}
	v.left -= it.value.to - it.value.from
	for _, m := range variableInText.FindAllSubmatchIndex(it.value.of(v.text), -1) {
		at := span{it.value.from + m[0], it.value.from + m[1]}
		if v.text[at.from] == '\\' {
			continue
		}
		parts := variableInText.FindSubmatch(at.of(v.text))
		name := string(parts[1]) + string(parts[4])
		if len(found) == len(want) || name != string(want[len(found)][1])+string(want[len(found)][4]) {
			return nil, false
		}
		value, ref, ok := v.value(it, name, string(parts[2]), want[len(found)][3])
		if v.left -= len(value); !ok || v.left < 0 {
			return nil, false
		}
		if ref.Kind == 0 {
			ref.value = dsv.SecretOf(bytes.Clone(value))
		}
		ref.Line, ref.at = it.line, at
		found = append(found, ref)
	}
	return found, len(found) == len(want)
}

// value looks up a variable of an item. operator and text are the parts of ${NAME:-text}. Of the shell's operators only
// :- is supported, since other readers know no other.
func (v *variables) value(it *item, name, operator string, text []byte) (value []byte, ref Ref, ok bool) {
	value, above := v.above[name]
	override, isOverridden := v.later[name]
	switch {
	case operator != "" && (operator != ":-" || v.assigned(name+operator+string(text))): // ${my-var}, which a shell reads as "var"
		if strings.HasSuffix(operator, "=") {
			v.above[name] = nil // a shell assigns it, others do not
		}
		return nil, Ref{}, false
	case isOverridden && name != it.name:
		value = []byte(override)
		ok = true
	case above && (name == it.name || v.seen[name] == len(v.names[name])): // Otherwise readers disagree about which line is meant.
		ref, ok = v.refs[name], value != nil
	case v.assigned(name) && name != it.name:
		return nil, Ref{}, false
	default:
		var s string
		if s, ok = v.getenv(name); ok {
			value = []byte(s)
		}
	}
	if operator == "" || len(value) > 0 || above && !ok {
		return value, ref, ok
	}
	return text, Ref{}, !bytes.ContainsAny(text, "$`") && (it.quote != 0 || !bytes.ContainsAny(text, `"'\\`)) // Otherwise readers disagree.
}

// UnexpandedFaults returns a fault for each value in which WithVariables has left a ${NAME}. A program would take
// that text for the value.
func (f *File) UnexpandedFaults() (faults []dsv.Fault) {
	for _, it := range f.items {
		names := lists.FilterMap(f.variables(it), func(m [][]byte) (string, bool) { return string(m[1]), len(m[1]) > 0 })
		if len(names) > 0 {
			faults = append(faults, invalid(it.line, it.name, "has variables that cannot all be filled in: "+strings.Join(names, ", ")+
				". "+f.fillAdvice(it)+"; single quotes keep the text"))
		}
	}
	return byLine(append(faults, f.defaultFaults(nestedOrDefault())...))
}

const plainDefaults = "DSV fills in only ${NAME}, and ${NAME:-default} with plain text as the default"

// fillAdvice says what to do about an item whose variables are not filled in.
func (f *File) fillAdvice(it *item) string {
	for _, m := range f.variables(it) {
		switch operator := string(m[2]); {
		case operator != "" && operator != ":-":
			return "Programs disagree about ${NAME" + operator + "text}, so write ${NAME} or ${NAME:-default}"
		case bytes.ContainsAny(m[3], "$`"):
			return plainDefaults
		}
	}
	return "Set each variable once in a line above and write ${NAME}, or write ${NAME:-default}"
}

const nestedVariable = `\$\{[A-Za-z_][^}]*\$[{\w][^}]*\}`

// These match an active part with one variable inside another, and also one that begins with a variable and its default.
var (
	nested          = lazy.Regexp(nestedVariable)
	nestedOrDefault = lazy.Regexp(nestedVariable + `|^\$\{[A-Za-z_]\w*:?[-=?+][^}]*\}`)
)

// defaultFaults returns a fault for each value that matches form, and so is clearly meant to be expanded, but that
// [File.variables] cannot parse.
func (f *File) defaultFaults(form *regexp.Regexp) (faults []dsv.Fault) {
	for _, it := range f.items {
		if !bytes.Contains(it.value.of(f.text), []byte("${")) {
			continue
		}
		own := it.withoutRefs(f)
		hasDefault := slices.ContainsFunc(own.active, func(a span) bool { return form.Match(a.of(own.value)) })
		if hasDefault && own.expands() && len(f.variables(it)) == 0 {
			faults = append(faults, invalid(it.line, it.name, "has a nested variable, or a default among other special characters. "+
				plainDefaults+"; single quotes keep the text"))
		}
		clear(own.value)
	}
	return faults
}

// ForwardReferenceFaults returns a fault for each variable that only a later line sets. Most readers expand it to nothing.
func (f *File) ForwardReferenceFaults() (faults []dsv.Fault) {
	for _, it := range f.items {
		for _, m := range f.variables(it) {
			if set := f.names[string(m[1])]; len(set) > 0 && set[0].line > it.line {
				faults = append(faults, invalid(it.line, it.name, "uses "+string(m[1])+", which only a later line sets, so most programs fill in nothing: move that line up"))
			}
		}
	}
	return faults
}
