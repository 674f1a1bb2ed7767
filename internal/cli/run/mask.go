package run

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/cli/match"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/resolve"
)

// secretsOf returns copies of the values that were read for e, by name.
// It applies no filter, since the matcher knows the encoded forms, and leaves out defaults, which are not secret.
func secretsOf(e *resolve.File) map[string]dsv.Secret {
	secrets := map[string]dsv.Secret{}
	for _, r := range e.References() {
		r.Filter = ""
		r.Encoded = false
		r.HasDefault = false
		if value, ok := e.Lookup(r); ok {
			secrets[r.ValueID()] = dsv.SecretOf(bytes.Clone(value.Reveal()))
		}
	}
	return secrets
}

// maskedValues are all values that a program has received so far. Earlier values stay masked, since they may still work.
type maskedValues struct {
	matcher atomic.Pointer[match.Matcher]
	values  []match.Part
	short   []string // the names that were reported
}

// add must be called before the program gets the secrets.
func (m *maskedValues) add(secrets map[string]dsv.Secret, note output.NoteFunc) {
	reported := len(m.short)
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		for _, part := range match.Parts(secrets[name]) {
			if isShort(part) {
				m.noteShort(part.Name(name))
				continue
			}
			isSame := func(p match.Part) bool { return p.Piece == part.Piece && p.Text.Equal(part.Text) }
			if !slices.ContainsFunc(m.values, isSame) {
				m.values = append(m.values, part)
			}
			if lines := part.Lines(); slices.ContainsFunc(lines, isShort) {
				m.noteShort(part.Name(name) + " (some lines, if they are indented or printed alone)")
			}
		}
	}
	if names := m.short[reported:]; len(names) > 0 {
		note("WARNING: too short to mask, with fewer than %d bytes: %s", match.MinLength, strings.Join(names, ", "))
	}
	// A logger puts a prefix before each line of a value, so the lines are masked by themselves too.
	all := slices.Clone(m.values)
	for _, part := range m.values {
		all = append(all, part.Lines()...)
	}
	m.matcher.Store(match.New(all))
}

func isShort(p match.Part) bool { return p.Text.Len() < match.MinLength }

func (m *maskedValues) noteShort(name string) {
	if !slices.Contains(m.short, name) {
		m.short = append(m.short, name)
	}
}
