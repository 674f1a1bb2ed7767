package dotenv

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dsvault/dsv"
)

// In returns r with the defaults of a request filled in: the namespace ns, and the time at, which is zero for now.
func (r Ref) In(ns dsv.Namespace, at time.Time) Ref {
	if r.NS.IsZero() {
		r.NS, r.implicitNS = ns, true
	}
	if r.Kind == Secret && r.Version == 0 && r.At.IsZero() {
		r.At, r.implicitAt = at, true
	}
	return r
}

// Lookup returns the lookup that Render and others take. known has the secrets that exist, by the ID
// of r.In(ns, at). It applies the default and the Filter. Fields need [SelectFields] first.
func Lookup(ns dsv.Namespace, at time.Time, known map[string]dsv.Secret) func(Ref) (dsv.Secret, bool) {
	return func(r Ref) (dsv.Secret, bool) {
		v, ok := known[r.In(ns, at).ValueID()]
		if !ok && r.HasDefault {
			v, ok = dsv.SecretOf([]byte(r.defaultValue)), true
		}
		filtered, fits := r.Filter.Apply(v.Reveal())
		return dsv.SecretOf(filtered), ok && fits
	}
}

// fitsFiltered reports whether the output of b64 or json is harmless at its place in a value, whatever the secret is.
// Base64 is harmless except in a URL or path, where / and + have a meaning.
// A JSON string is harmless where JSON expects a value.
func (f *File) fitsFiltered(r Ref, value []byte, places []span, refs []Ref, at span) bool {
	f.meter.charge(value, "")
	switch {
	case r.Encoded:
		return false
	case r.Filter == Base64:
		word := value[bytes.LastIndexByte(value[:at.from], ' ')+1:]
		word, _, _ = bytes.Cut(word, []byte(" "))
		return !bytes.ContainsAny(word, "/$")
	}
	var edits []edit
	for n, place := range places {
		f.meter.charge(nil, "")
		if refs[n].Filter == JSON {
			edits = append(edits, edit{place, []byte(`"x"`)})
		} else {
			edits = append(edits, edit{place, []byte("1")})
		}
	}
	return r.Filter == JSON && json.Valid(apply(value, edits))
}

// RenderTemplate is Render for the text of a template. It leaves out a byte order mark, which many programs
// take for a part of the first name.
func RenderTemplate(template []byte, lookup func(Ref) (dsv.Secret, bool), to Dialect, m Meter) ([]byte, []dsv.Fault) {
	f, faults := m.Parse(bytes.TrimPrefix(template, []byte(bom)))
	if len(faults) > 0 {
		return nil, faults
	}
	rendered, faults := Render(f, lookup, to)
	if len(faults) > 0 && faults[0].Code == dsv.CodeUnprocessable && bytes.Contains(template, []byte("\r\n")) {
		faults[0].Detail += ". The cause may be Windows line endings: save the file with LF"
	}
	return rendered, faults
}

// ReferencesOnly returns a file that has the references and nothing else, each on its original line.
// A node needs no more, so it sees no comment and no plain value.
func ReferencesOnly(refs []Ref) []byte {
	var text []byte
	line := 0
	for _, r := range refs {
		if r.Line > line {
			text = append(text, strings.Repeat("\n", r.Line-max(line, 1))+"_="...)
		}
		line = r.Line
		r = Ref{Kind: r.Kind, NS: r.NS, Key: r.Key, Version: r.Version, At: r.At, Back: r.Back, HasDefault: r.HasDefault}
		text = append(text, r.String()+" "...)
	}
	return text
}

// ForEditing returns the text of f for the user to edit. Each line NAME=secret(NAME) shows its value, provided that
// Mark would read the same value back. It also returns the names of these lines.
func (f *File) ForEditing(lookup func(Ref) (dsv.Secret, bool)) (text []byte, names []string) {
	var edits []edit
	for _, it := range f.items {
		if !it.isSingleRef() || it.refs[0].String() != "secret("+it.name+")" || len(f.names[it.name]) > 1 {
			continue
		}
		v, _ := lookup(it.refs[0])
		e, fault := smart.renderItem(f, it, [][]byte{v.Reveal()})
		if again, _ := Parse(append([]byte(it.name+"="), e.with...)); fault == nil && again != nil && utf8.Valid(e.with) && !anyVariable.Match(e.with) {
			if m, _ := again.Mark(nil, false); v.Len() > 0 && m.Values[it.name].Equal(v) {
				edits, names = append(edits, e), append(names, it.name)
			}
		}
	}
	return apply(f.text, edits), names
}

// NothingStored ends the text of every Refusal.
const NothingStored = "nothing was stored or written"

// Refusal returns one error for all faults of a file, each once and sorted by line. The most severe fault sets its
// kind: first an invalid file, then missing rights, then a missing secret, then a secret that exists.
func Refusal(name string, faults []dsv.Fault) *dsv.Error {
	seen := map[dsv.Fault]bool{}
	faults = slices.DeleteFunc(slices.Clone(faults), func(f dsv.Fault) bool {
		again := seen[f]
		seen[f] = true
		return again
	})
	e := &dsv.Error{Kind: dsv.KindInvalid, Code: dsv.CodeInvalid, Faults: byLine(faults)}
	e.Detail = fmt.Sprintf("%s: %d faults; %s", name, len(faults), NothingStored)
	if len(faults) == 1 {
		e.Detail = name + ": 1 fault; " + NothingStored
	}
	for _, severity := range []struct {
		kind  dsv.Kind
		codes []dsv.Code
	}{
		{dsv.KindInvalid, []dsv.Code{dsv.CodeInvalid, dsv.CodeUnprocessable, dsv.CodeTooLarge}},
		{dsv.KindDenied, []dsv.Code{dsv.CodeDenied}},
		{dsv.KindNotFound, []dsv.Code{dsv.CodeNotFound, dsv.CodeDestroyed, dsv.CodeExpired, dsv.CodeDeleted}},
		{dsv.KindConflict, []dsv.Code{dsv.CodeExists, dsv.CodeVersionMismatch}},
	} {
		if i := slices.IndexFunc(faults, func(f dsv.Fault) bool { return slices.Contains(severity.codes, f.Code) }); i >= 0 {
			e.Kind, e.Code = severity.kind, faults[i].Code
			break
		}
	}
	return e
}
