package run

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/valuepart"
	"github.com/dsvault/dsv/internal/ctl/match"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
)

// maskable is a value that a program gets, and the mark of its secret.
type maskable struct {
	value   dsv.Secret
	mark    match.NotSecretMark
	isField bool
}

// isMislabeled reports whether the mark has no effect. That of a field may show another field, unless it is too short to matter.
func (m maskable) isMislabeled() bool {
	return m.mark.Misses(m.value) && (!m.isField || len(m.mark) < match.MinLength)
}

// secretsOf returns copies of the values that were read for e, by name.
// It applies no filter, since the matcher knows the encoded forms, and leaves out defaults, which are not secret.
func secretsOf(e *resolve.File) map[string]maskable {
	secrets := map[string]maskable{}
	for _, r := range e.References() {
		r.Filter = ""
		r.Encoded = false
		r.HasDefault = false
		if value, ok := e.Lookup(r); ok {
			secrets[r.ValueID()] = maskable{dsv.SecretOf(bytes.Clone(value.Reveal())), e.Mark(r), r.Field != ""}
		}
	}
	return secrets
}

// maskedValues are all values that a program has received so far. Earlier values stay masked, since they may still work.
type maskedValues struct {
	matcher atomic.Pointer[match.Matcher]
	values  []namedPart
	short   []string // the names that were reported
	marked  []string // the names that were last reported as no secret
	missed  []string // those that were last reported for a mark that does not match
}

// namedPart is a part of the value of a reference.
type namedPart struct {
	valuepart.Part
	name string
}

// add must be called before the program gets the secrets.
func (m *maskedValues) add(secrets map[string]maskable, note output.NoteFunc) {
	reported := len(m.short)
	m.values = slices.DeleteFunc(m.values, func(p namedPart) bool { return secrets[p.name].mark.Covers(p.Part) })
	var marked, missed []string
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		if secrets[name].isMislabeled() {
			missed = append(missed, name)
		}
		for _, part := range valuepart.Split(secrets[name].value) {
			if secrets[name].mark.Covers(part) {
				marked = append(marked, part.Name(name))
				continue
			}
			if isShort(part) {
				m.noteShort(part.Name(name))
				continue
			}
			isSame := func(p namedPart) bool { return p.name == name && p.Piece == part.Piece && p.Text.Equal(part.Text) }
			if !slices.ContainsFunc(m.values, isSame) {
				m.values = append(m.values, namedPart{part, name})
			}
			if lines := part.Lines(); slices.ContainsFunc(lines, isShort) {
				m.noteShort(part.Name(name) + " (some lines, if they are indented or printed alone)")
			}
		}
	}
	if names := m.short[reported:]; len(names) > 0 {
		note("WARNING: too short to mask, with fewer than %d bytes: %s", match.MinLength, strings.Join(names, ", "))
	}
	if len(marked) > 0 && !slices.Equal(marked, m.marked) {
		note("note: not masking %s with the label %s: %s", output.Pluralize(len(marked), "value"), match.NotSecretLabel, strings.Join(marked, ", "))
	}
	if !slices.Equal(missed, m.missed) {
		match.WarnOfMisses(note, missed)
	}
	m.marked = marked
	m.missed = missed
	// A logger puts a prefix before each line of a value, so the lines are masked by themselves too.
	all := lists.Map(m.values, func(p namedPart) valuepart.Part { return p.Part })
	for _, part := range m.values {
		all = append(all, part.Lines()...)
	}
	m.matcher.Store(match.New(all))
}

func isShort(p valuepart.Part) bool { return p.Text.Len() < match.MinLength }

func (m *maskedValues) noteShort(name string) {
	if !slices.Contains(m.short, name) {
		m.short = append(m.short, name)
	}
}
