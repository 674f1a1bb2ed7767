package dotenv

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dsvault/dsv"
)

// filtersAt is what may follow the name in secret(). It takes maxFilters bytes at most.
var filtersAt = regexp.MustCompile(`^(?: *\| *default +("[^"$\\\r\n]*"|'[^'$\\\r\n]*'))?(?: *\| *(b64|json))?( *\| *urlencode)? *\)`)

const maxFilters = 1024

// filters is their text.
func (r Ref) filters() (text string) {
	if r.HasDefault {
		text = fmt.Sprintf(" | default %q", r.fallback)
	}
	if r.filter != "" {
		text += " | " + r.filter
	}
	if r.Encoded {
		text += " | urlencode"
	}
	return text
}

// In returns r in a request to the namespace ns for the time at, which is zero for now.
func (r Ref) In(ns dsv.Namespace, at time.Time) Ref {
	if r.NS.IsZero() {
		r.NS, r.ownNS = ns, true
	}
	if r.Kind == Secret && r.Version == 0 && r.At.IsZero() {
		r.At, r.ownAt = at, true
	}
	return r
}

// Lookup returns the lookup that Render and others take. known has the secrets that exist, by the ID
// of r.In(ns, at). It applies the default, b64 and json. JSON has no form for what is not UTF-8.
func Lookup(ns dsv.Namespace, at time.Time, known map[string]dsv.Secret) func(Ref) (dsv.Secret, bool) {
	return func(r Ref) (dsv.Secret, bool) {
		v, ok := known[r.In(ns, at).ID()]
		if !ok && r.HasDefault {
			v, ok = dsv.SecretOf([]byte(r.fallback)), true
		}
		switch r.filter {
		case "b64":
			v = dsv.SecretOf(base64.StdEncoding.AppendEncode(nil, v.Reveal()))
		case "json":
			text, _ := json.Marshal(string(v.Reveal())) // a string always encodes
			v, ok = dsv.SecretOf(text), ok && utf8.Valid(v.Reveal())
		}
		return v, ok
	}
}

// fitsFiltered reports whether what b64 or json makes of any secret is harmless at its place in a value.
// Base64 is, except in a URL or path, where / and + mean something. A string of JSON is, where JSON has a value.
func (f *File) fitsFiltered(r Ref, value []byte, places []span, refs []Ref, at span) bool {
	f.meter.pass(value, "")
	switch {
	case r.Encoded:
		return false
	case r.filter == "b64":
		word := value[bytes.LastIndexByte(value[:at.from], ' ')+1:]
		word, _, _ = bytes.Cut(word, []byte(" "))
		return !bytes.ContainsAny(word, "/$")
	}
	var edits []edit
	for n, place := range places {
		f.meter.pass(nil, "")
		if refs[n].filter == "json" {
			edits = append(edits, edit{place, []byte(`"x"`)})
		} else {
			edits = append(edits, edit{place, []byte("1")})
		}
	}
	return r.filter == "json" && json.Valid(apply(value, edits))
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
		faults[0].Detail += ". The cause may be the line ends of Windows: save the file with LF"
	}
	return rendered, faults
}

// Names returns a file that has the references of f and nothing else, each on the line where it stood.
// A node needs no more, so it sees no comment and no plain value.
func (f *File) Names() []byte {
	var text []byte
	line := 0
	for _, r := range f.References() {
		if r.Line > line {
			text = append(text, strings.Repeat("\n", r.Line-max(line, 1))+"_="...)
		}
		r.filter, r.fallback, r.Encoded, line = "", "", false, r.Line
		text = append(text, r.String()+" "...)
	}
	return text
}

// Opened returns the text of f for a person to edit: each line NAME=secret(NAME) has its value, if
// Mark would take that value from there again. It also returns the names of these lines.
func (f *File) Opened(lookup func(Ref) (dsv.Secret, bool)) (text []byte, names []string) {
	var edits []edit
	for _, it := range f.items {
		if !it.oneRef() || it.refs[0].String() != "secret("+it.name+")" || len(f.names[it.name]) > 1 {
			continue
		}
		v, _ := lookup(it.refs[0])
		e, fault := smart.renderItem(f, it, [][]byte{v.Reveal()})
		if again, _ := Parse(append([]byte(it.name+"="), e.with...)); fault == nil && again != nil && utf8.Valid(e.with) && !expanded.Match(e.with) {
			if m, _ := again.Mark(nil, false); v.Len() > 0 && m.Values[it.name].Equal(v) {
				edits, names = append(edits, e), append(names, it.name)
			}
		}
	}
	return apply(f.text, edits), names
}

// NothingStored ends the text of every Refusal.
const NothingStored = "nothing was stored or written"

// Refusal returns one error for all faults of a file, sorted by line. The gravest fault sets its kind:
// first an invalid file, then missing rights, then a missing secret, then a secret that exists.
func Refusal(name string, faults []dsv.Fault) *dsv.Error {
	e := &dsv.Error{Kind: dsv.KindInvalid, Code: dsv.CodeInvalid, Faults: byLine(faults)}
	e.Detail = fmt.Sprintf("%s: %d faults; %s", name, len(faults), NothingStored)
	if len(faults) == 1 {
		e.Detail = name + ": 1 fault; " + NothingStored
	}
	for _, grave := range []struct {
		kind  dsv.Kind
		codes []dsv.Code
	}{
		{dsv.KindInvalid, []dsv.Code{dsv.CodeInvalid, dsv.CodeUnprocessable, dsv.CodeTooLarge}},
		{dsv.KindDenied, []dsv.Code{dsv.CodeDenied}},
		{dsv.KindNotFound, []dsv.Code{dsv.CodeNotFound, dsv.CodeDestroyed}},
		{dsv.KindConflict, []dsv.Code{dsv.CodeExists, dsv.CodeVersionMismatch}},
	} {
		if i := slices.IndexFunc(faults, func(f dsv.Fault) bool { return slices.Contains(grave.codes, f.Code) }); i >= 0 {
			e.Kind, e.Code = grave.kind, faults[i].Code
			break
		}
	}
	return e
}
