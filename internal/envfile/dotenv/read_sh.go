package dotenv

import (
	"bytes"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// readSh reads the part of the shell's language that a sourced .env may use:
// assignments, one a line, and export. Everything that would run something is
// a fault; what a shell would replace is active.
func readSh(text []byte) (out []entry, faults []dsv.Fault) {
	r := shReader{cursor{text: text, line: 1}}
	for ; r.more(); r.through('\n') {
		r.blanks()
		if c := r.peek(); c == '\n' || c == '#' {
			continue
		}
		e, fault := r.statement()
		if fault != "" { // It is unknown where the next statement begins.
			return out, []dsv.Fault{invalid(e.line, "", fault)}
		}
		out = append(out, e)
	}
	return out, nil
}

type shReader struct{ cursor }

// statement reads up to a line end or comment; it returns a fault or "".
func (r *shReader) statement() (e entry, fault string) {
	e = entry{line: r.line, name: r.word(wordByte)}
	export := e.name == "export" && blank(r.peek())
	if export {
		r.blanks()
		e.name = r.word(wordByte)
	}
	e.nameOnly = r.peek() != '='
	switch {
	case !shellName(e.name):
		return e, "it has a name that no shell variable has, or none"
	case e.nameOnly && !export:
		return e, "a shell would run it as a command"
	case !e.nameOnly:
		r.next()
		if e.parsedValue, fault = r.value(export); fault != "" {
			return e, fault
		}
	}
	spaced := blank(r.peek())
	r.blanks()
	if c := r.peek(); c == '\n' || c == '#' && spaced {
		return e, ""
	}
	return e, "a shell would run what follows the value"
}

// value reads a word: pieces with and without quotes.
func (r *shReader) value(export bool) (parsedValue, string) {
	const unclosed = "it has a quote that is never closed"
	value := []byte{}
	var places []int    // of $ and back-ticks
	var patterns []span // spans of glob patterns and ~
	double := false     // inside double quotes
	for r.more() && (double || r.peek() != '\n' && !blank(r.peek())) {
		switch c := r.peek(); {
		case c == '"':
			r.next()
			double = !double
		case c == '$' || c == '`':
			places = append(places, len(value))
			value = append(value, r.expansion()...)
		case double:
			value = r.inDoubleQuotes(value)
		case c == '\'':
			r.next()
			body, closed := r.through('\'')
			if !closed {
				return parsedValue{}, unclosed
			}
			value = append(value, body...)
		case strings.IndexByte(";&|<>()", c) >= 0:
			return parsedValue{}, "it has an operator of the shell without quotes"
		case c == '\\':
			r.next()
			if !r.more() {
				return parsedValue{}, "it ends with a backslash"
			}
			if c = r.next(); c != '\n' {
				value = append(value, c)
			}
		case c == '~' && (len(value) == 0 || value[len(value)-1] == ':'), export && strings.IndexByte("*?[{", c) >= 0:
			patterns = append(patterns, span{len(value), len(value) + 1})
			fallthrough
		default:
			value = append(value, r.next())
		}
	}
	if double {
		return parsedValue{}, unclosed
	}
	active := append(patterns, expansions(value, places)...)
	slices.SortFunc(active, func(a, b span) int { return a.from - b.from })
	return parsedValue{value, active}, ""
}

// expansion consumes a $ or back-tick and the expansion that it begins, unchanged. It ignores quotes inside.
// Parse allows no reference after a command, so at worst a line of the template is refused.
func (r *shReader) expansion() []byte {
	switch rest := r.text[r.pos:]; {
	case rest[0] == '`':
		if i := bytes.IndexByte(rest[1:], '`'); i >= 0 {
			return r.take(i + 2)
		}
	case len(rest) > 1 && (rest[1] == '(' || rest[1] == '{'):
		return r.take(nestEnd(rest, 1))
	}
	return r.take(1)
}

// nestEnd returns the index after the bracket that closes the one at i, or the end.
func nestEnd(b []byte, i int) int {
	open, closing := b[i], byte(')')
	if open == '{' {
		closing = '}'
	}
	depth := 0
	for ; i < len(b); i++ {
		switch b[i] {
		case open:
			depth++
		case closing:
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
	return len(b)
}
