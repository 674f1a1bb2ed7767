// Package output formats what dsvctl prints: tables, JSON, YAML and notes. Some of that text comes from nodes, so
// none of these lets a control character through to the terminal.
package output

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
)

// Note writes one message to w, without control characters, and without any token that is in it.
func Note(w io.Writer, format string, args ...any) {
	text := tokenText().ReplaceAllString(fmt.Sprintf(format, args...), "[a token: it belongs in a file, or in DSV_TOKEN]")
	fmt.Fprintln(w, Sanitize(text))
}

// HasToken reports whether a text has a token or a JWT in it.
func HasToken(text string) bool { return tokenText().MatchString(text) }

// tokenText finds a token or a JWT that was given in the place of a file name or the like.
var tokenText = lazy.Regexp(`(admin\.)?dsv\.[0-9a-f]{16}\.[\w-]+|dsv\.p\.[\w.-]{40,}|eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+`)

// Sanitize replaces control characters, which a terminal would obey. Some text comes from nodes, and a node may be hostile.
func Sanitize(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) || r == '\n' {
			return r
		}
		return ' '
	}, s)
}

// FormatCount returns n as text, or "?" for a negative n, which means unknown.
func FormatCount(n int64) string {
	if n < 0 {
		return "?"
	}
	return strconv.FormatInt(n, 10)
}

// Pluralize returns a number with a noun, like "1 secret" or "2 secrets".
func Pluralize(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return strconv.Itoa(n) + " " + noun
}

// FormatTime returns t in UTC to the second, or "-" for the zero time.
func FormatTime(t dsv.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(time.RFC3339)
}

// YesNo returns "yes" or "no".
func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// NoteFunc prints a message for the user, apart from the result of a command. Libraries take one instead of a stream.
type NoteFunc func(format string, args ...any)

// Lines prints a note for each line of a file that does not stop the command, but may not do what was meant.
// Many lines with the same detail share one note.
func (note NoteFunc) Lines(level string, lines []dsv.Fault) {
	const maxAlike = 5
	alike := map[string][]string{}
	for _, f := range lines {
		place := f.Name
		if f.Line > 0 {
			place = fmt.Sprintf("%s (line %d)", f.Name, f.Line)
		}
		alike[f.Detail] = append(alike[f.Detail], place)
	}
	for _, f := range lines {
		switch places := alike[f.Detail]; {
		case len(places) == 0: // The note has been printed.
		case len(places) > maxAlike:
			note("%s: each of these %d %s: %s", level, len(places), f.Detail, strings.Join(places, ", "))
			delete(alike, f.Detail)
		case f.Line == 0:
			note("%s: %s %s", level, f.Name, f.Detail)
		default:
			note("%s: line %d: %s %s", level, f.Line, f.Name, f.Detail)
		}
	}
}

// InputName is how a message names FILE or -.
func InputName(name string) string {
	if name == "-" {
		return "standard input"
	}
	return name
}
