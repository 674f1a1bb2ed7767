package dotenv

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/envfile/foreign"
)

// Render fills in the values of all references and writes the file for a dialect, see the package comment.
// lookup is called once for every reference, also for Enc and Literal ones; false means that there is no value.
//
// For a reader that fills in no variables, "${APP_NAME}" becomes its value or is a fault, see WithVariables.
//
// All faults are listed, by line, and with a fault there is no output: no value (CodeNotFound), a value that this
// dialect cannot hold, a line that it cannot read (CodeUnprocessable). No fault holds a part of a value. Rendering is
// deterministic, except for the random delimiter that GitHub's format needs if a value contains the usual one. The
// values are only read; the caller wipes them and the output.
func Render(f *File, lookup func(Ref) (dsv.Secret, bool), to Dialect) ([]byte, []dsv.Fault) {
	if faults := fileFaults(f.References()); len(faults) > 0 {
		return nil, faults
	}
	full := f.WithVariables(func(r Ref) (dsv.Secret, bool) {
		v, ok := lookup(r)
		f.meter.charge(v.Reveal(), "")
		return v, ok
	}, func(string) (string, bool) { return "", false })
	if faults := full.UnexpandedFaults(); to.resolved().expandsOn == "" && len(faults) > 0 {
		return nil, faults
	}
	if to.resolved() == python { // It fills in variables, but ends each at its first brace.
		if faults := full.defaultFaults(nested()); len(faults) > 0 {
			return nil, faults
		}
	}
	if len(full.faults) > 0 {
		return nil, full.faults
	}
	return write(full, to)
}

// write renders a file that WithVariables has returned.
// First it removes from f the references for variables that the reader expands itself.
func write(f *File, to Dialect) ([]byte, []dsv.Fault) {
	d := to.resolved()
	variable := func(r Ref) bool { return f.text[r.at.from] == '$' }
	ours := func(r Ref) bool { // We expand a variable that the reader does not expand, or expands wrongly, as dotenvx does by expanding its value again.
		return variable(r) && (!d.expands(r.at.of(f.text)) || d == dotenvx && bytes.ContainsRune(r.value.Reveal(), '$'))
	}
	for _, it := range f.items {
		if !slices.ContainsFunc(it.refs, ours) {
			it.refs = slices.DeleteFunc(it.refs, variable)
		}
	}
	if d.read == nil {
		return to.document(f)
	}
	return d.render(f)
}

func (d *dialect) render(f *File) ([]byte, []dsv.Fault) {
	var edits []edit
	var faults []dsv.Fault
	for _, it := range f.items {
		if it.nameOnly && !d.allowsNameOnly && !(d == sh && it.export) {
			faults = append(faults, cannotWrite(it.line, it.name, d, "it has a name and no value: remove the line"))
		}
		if it.nameOnly || d.skips(it) {
			continue
		}
		e, fault := d.renderItem(f, it, it.values())
		if fault != nil {
			faults = append(faults, *fault)
			continue
		}
		edits = append(edits, e)
	}
	if len(faults) > 0 {
		return nil, faults
	}
	out := apply(f.text, edits)
	for _, e := range edits {
		clear(e.with)
	}
	if faults := d.verify(f, out); len(faults) > 0 {
		clear(out)
		return nil, faults
	}
	return out, nil
}

// skips reports whether a line stays untouched.
// A line with \' never does: a shell would pair the quotes of all later lines wrongly, and run their values.
func (d *dialect) skips(it *item) bool { return d == smart && len(it.refs) == 0 && !it.apostrophes }

// renderItem returns the replacement of one value.
func (d *dialect) renderItem(f *File, it *item, values [][]byte) (edit, *dsv.Fault) {
	want := it.filledIn(f, values)
	defer clear(want.value)
	if text := d.rejectReason(it.name, want.value); text != "" {
		return edit{}, new(cannotWrite(it.line, it.name, d, text))
	} else if d == dotenvx && len(it.refs) > 0 && foreign.IsResolvedByDotenvx(want.value) {
		return edit{}, new(cannotWrite(it.line, it.name, d, "it would decrypt this value, or look it up elsewhere"))
	} else if d == smart && refStart.Match(want.value) { // Otherwise whoever writes one secret could make the file refer to others.
		return edit{}, new(cannotWrite(it.line, it.name, d, "DSV would read this value back as a reference, like secret(). "+
			"If the value is correct, choose a --format, and do not use the result as a template"))
	}
	for _, whole := range []bool{false, true} {
		for _, write := range d.encoders(f, it, values, want) {
			with, ok := write()
			// Not every reader finds the end of an empty value before a comment.
			if !ok || whole && d == smart || !whole && len(with) == 0 && len(bytes.TrimSpace(f.text[it.outer.to:it.all.to])) > 0 {
				continue
			}
			e := edit{it.outer, with}
			if whole {
				e = d.rewriteLine(f, it, with)
				clear(with)
			}
			if d.roundTrips(f, it, e, want) {
				return e, nil
			}
			clear(e.with)
		}
	}
	return edit{}, new(cannotWrite(it.line, it.name, d, ""))
}

// rewriteLine rewrites the whole line, for readers that accept no blanks, export or comment in it.
// A comment moves to a line of its own.
func (d *dialect) rewriteLine(f *File, it *item, value []byte) edit {
	rest := f.text[it.outer.to:it.all.to]
	comment := bytes.TrimSpace(rest)
	out := make([]byte, 0, it.all.to-it.all.from+len(value)+2)
	if len(comment) > 0 {
		out = append(append(out, comment...), '\n')
	}
	if it.export && d.exports {
		out = append(out, "export "...)
	}
	out = append(append(append(out, it.name...), '='), value...)
	if bytes.HasSuffix(rest, []byte{'\n'}) {
		out = append(out, '\n')
	}
	return edit{it.all, out}
}

// filledIn returns the value with the references replaced by values.
func (it *item) filledIn(f *File, values [][]byte) parsedValue {
	if it.literal {
		return parsedValue{value: bytes.Clone(values[0])}
	}
	want, _ := it.fill(f, func(n int) []byte { return values[n] })
	if len(want.active) > 0 {
		own := it.withoutRefs(f)
		if !own.expands() {
			want.active = nil // a password hash, which no reader may change
		}
		clear(own.value)
	}
	return want
}

// rejectReason says why no quoting of the dialect can hold a name or value, or returns "".
func (d *dialect) rejectReason(name string, value []byte) string {
	switch {
	case d.names != nil && !d.names(name):
		return "it does not allow this name"
	case d.name != "k8s" && bytes.IndexByte(value, 0) >= 0:
		return "it has a NUL byte"
	case d.name == "powershell" && len(value) == 0:
		return "an empty value removes the variable"
	case d.name == "github" && bytes.IndexByte(value, '\r') >= 0, d.name == "docker" && bytes.IndexByte(value, '\n') >= 0:
		return "one of its characters would be read as the end of the line; dsvctl run can pass this value"
	case d.utf8 && !utf8.Valid(value):
		return "it is not UTF-8"
	case d == systemd && bytes.ContainsFunc(value, func(r rune) bool { return unicode.Is(unicode.Noncharacter_Code_Point, r) }):
		return "it has a noncharacter of Unicode, for which systemd refuses the whole file"
	}
	return ""
}

// encoders lists the ways to write the value: first in place, and then rewritten in each quoting.
func (d *dialect) encoders(f *File, it *item, values [][]byte, want parsedValue) []func() ([]byte, bool) {
	out := []func() ([]byte, bool){func() ([]byte, bool) { return d.inPlace(f, it, values, want) }}
	for _, form := range d.quotings {
		out = append(out, func() ([]byte, bool) { return d.rewriteValue(f, it, form, want) })
	}
	return out
}

// inPlace replaces only the references. It keeps the quotes and the literal parts byte for byte.
func (d *dialect) inPlace(f *File, it *item, values [][]byte, want parsedValue) ([]byte, bool) {
	how := quoting{quote: it.quote}
	if it.literal || it.apostrophes || it.quote == '"' && d.escapes == "" || !d.endIsClear(how, want.value) {
		return nil, false
	}
	out := make([]byte, 0, 2*len(want.value)+it.outer.to-it.outer.from)
	out = append(out, f.text[it.outer.from:it.value.from]...)
	texts := it.texts(f)
	for n, value := range values {
		out = append(out, texts[n]...)
		if it.quote == 0 && !d.canBeBare(value, it.export) {
			return nil, false
		}
		var ok bool
		if out, ok = d.append(out, value, how, nil, f.crlf); !ok {
			return nil, false
		}
	}
	out = append(out, texts[len(values)]...)
	return append(out, f.text[it.value.to:it.outer.to]...), true
}

// rewriteValue rewrites the whole value in a quoting.
func (d *dialect) rewriteValue(f *File, it *item, how quoting, want parsedValue) ([]byte, bool) {
	if !d.endIsClear(how, want.value) || how.quote == 0 && !d.canBeBare(want.value, it.export) {
		return nil, false
	}
	out := make([]byte, 0, 2*len(want.value)+2)
	if how.quote != 0 {
		out = append(out, how.quote)
	}
	keep := want.active
	if d.expandsOn == "" {
		keep = nil
	}
	out, ok := d.append(out, want.value, how, keep, f.crlf)
	if how.quote != 0 {
		out = append(out, how.quote)
	}
	return out, ok
}

// endIsClear reports whether every reader of the dialect finds the end of the
// value. Some do not after a back-slash before the closing quote.
func (d *dialect) endIsClear(how quoting, value []byte) bool {
	return !bytes.HasSuffix(value, []byte{'\\'}) || !(how.quote == '\'' && d.lineEnd || how.quote == '"' && d == python)
}

// roundTrips reports whether the dialect parses the edited line to the intended value.
func (d *dialect) roundTrips(f *File, it *item, e edit, want parsedValue) bool {
	line := apply(it.all.of(f.text), []edit{{span{e.from - it.all.from, e.to - it.all.from}, e.with}})
	defer clear(line)
	f.meter.charge(line, "$")
	got, faults := d.read(line)
	defer wipe(got)
	return len(faults) == 0 && len(got) == 1 && d.same(got[0], it, want)
}

// Incompatible lists the lines of smart's output that a common reader parses differently, or not at all.
// Detail names these readers.
func Incompatible(text []byte) []dsv.Fault {
	return incompatible(text, node, npm, next, dotenvx, python, compose, sh)
}

// IncompatibleInServices is like Incompatible for docker --env-file and systemd. Docker parses every quote differently.
func IncompatibleInServices(text []byte) []dsv.Fault { return incompatible(text, docker, systemd) }

var variableName = regexp.MustCompile(`\w+`)

// bareBytes are those of keys, tokens and Base64, to which no reader gives a meaning.
const bareBytes = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-+/=."

// isBareLine reports whether a statement is only NAME=VALUE with such bytes. Then no reader needs to be tried.
func isBareLine(st statement, text []byte) bool {
	value, isAssignment := bytes.CutPrefix(st.all.of(text), []byte(st.name+"="))
	return isAssignment && shellName(st.name) && bytes.Equal(bytes.TrimLeft(value, bareBytes), []byte("\n"))
}

func incompatible(text []byte, readers ...*dialect) []dsv.Fault {
	dollars := map[string]bool{} // names whose value has a $
	f := &File{text: text}
	statements, _ := smartGrammar.scan(text) // not Parse: a value may look like a reference
	var out []dsv.Fault
	for _, st := range statements {
		if st.nameOnly {
			continue
		}
		it := &item{statement: st}
		var who []string
		want := it.filledIn(f, nil)
		again := slices.ContainsFunc(want.active, func(a span) bool {
			return slices.ContainsFunc(variableName.FindAll(a.of(want.value), -1), func(name []byte) bool { return dollars[string(name)] })
		})
		dollars[it.name] = again || !want.expands() && bytes.ContainsRune(want.value, '$')
		if isBareLine(st, text) {
			clear(want.value)
			continue
		}
		for _, d := range readers {
			if d == next && want.expands() && !slices.ContainsFunc(want.active, func(a span) bool { return bytes.ContainsAny(a.of(want.value), ":-=?+`(") }) {
				continue // Next.js expands ${NAME} too, but takes x for ${NAME:-x} even if the file sets NAME.
			}
			ignored := func(a span) bool { return !d.expands(a.of(want.value)) }
			if d == python && !d.endIsClear(quoting{quote: it.quote}, want.value) {
				who = append(who, "python: it may lose the next lines, too")
			} else if want.expands() && slices.ContainsFunc(want.active, ignored) || d == dotenvx && again || !d.roundTrips(f, it, edit{it.outer, it.outer.of(text)}, want) {
				who = append(who, d.name)
			}
		}
		clear(want.value)
		if len(who) > 0 {
			out = append(out, dsv.Fault{Line: it.line, Name: it.name, Code: dsv.CodeUnprocessable, Detail: strings.Join(who, ", ")})
		}
	}
	return out
}

// same reports whether the parsed entry is what was to be written.
// The same parts of the value must be active, which excludes any part of a filled-in value.
func (d *dialect) same(got entry, it *item, want parsedValue) bool {
	return got.name == it.name && !got.nameOnly && bytes.Equal(got.value, want.value) &&
		slices.Equal(d.activeAt(got.parsedValue), d.activeAt(want))
}

// expands reports whether the dialect's reader expands variable correctly.
// python-dotenv does so only for ${NAME}: in ${NAME:-x} it treats an empty variable as set.
func (d *dialect) expands(variable []byte) bool {
	return d.expandsOn != "" && (d.expandsOn != "${" || bytes.HasPrefix(variable, []byte("${")) && !bytes.ContainsAny(variable, ":-=?+"))
}

// activeAt returns the start of each part that is active in this dialect.
func (d *dialect) activeAt(r parsedValue) []int {
	return lists.FilterMap(r.active, func(a span) (int, bool) {
		return a.from, strings.IndexByte(d.expandsOn, r.value[a.from]) >= 0 && (d.expandsOn != "${" || bytes.HasPrefix(r.value[a.from:], []byte(d.expandsOn)))
	})
}

// verify parses the whole output again, and checks that it has the intended values.
func (d *dialect) verify(f *File, out []byte) []dsv.Fault {
	f.meter.charge(out, "$")
	got, faults := d.read(out)
	defer wipe(got)
	for i := range faults {
		faults[i].Code = dsv.CodeUnprocessable
		faults[i].Detail = "cannot be read by " + d.name + ": " + faults[i].Detail
	}
	if len(faults) > 0 {
		return byLine(faults)
	}
	for i, it := range f.items {
		if i >= len(got) || got[i].name != it.name || got[i].nameOnly != it.nameOnly {
			return []dsv.Fault{cannotWrite(it.line, it.name, d, "the line is read as another one")}
		}
		if it.nameOnly || d.skips(it) {
			continue
		}
		want := it.filledIn(f, it.values())
		same := d.same(got[i], it, want)
		clear(want.value)
		if !same {
			return []dsv.Fault{cannotWrite(it.line, it.name, d, "")}
		}
	}
	if len(got) > len(f.items) {
		return []dsv.Fault{{Line: got[len(f.items)].line, Code: dsv.CodeUnprocessable, Detail: "is read as an assignment by " + d.name}}
	}
	return nil
}

// cannotWrite is the fault of a value that the dialect cannot hold.
func cannotWrite(line int, name string, d *dialect, why string) dsv.Fault {
	text := fmt.Sprintf("the value cannot be written for %s here: %s", d.name, cmp.Or(why, "it has no way to write this value; dsvctl run can pass it"))
	return dsv.Fault{Line: line, Name: name, Code: dsv.CodeUnprocessable, Detail: text}
}

func wipe(all []entry) {
	for _, e := range all {
		clear(e.value)
	}
}
