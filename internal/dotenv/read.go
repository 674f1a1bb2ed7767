package dotenv

import (
	"bufio"
	"bytes"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dsvault/dsv"
)

// entries reads a text as smart or compose does.
func (g grammar) entries(text []byte) ([]entry, []dsv.Fault) {
	statements, faults := g.scan(text)
	out := make([]entry, len(statements))
	for i, st := range statements {
		out[i] = entry{name: st.name, line: st.line, alone: st.alone, reading: g.read(st.value.of(text), st.quote)}
	}
	return out, faults
}

// readDocker reads as `docker run --env-file` does: see opts/file.go and
// pkg/kvfile of docker/cli.
func readDocker(text []byte) ([]entry, []dsv.Fault) {
	var out []entry
	var faults []dsv.Fault
	text = bytes.TrimPrefix(text, []byte(bom))
	number := 0
	for line := range bytes.Lines(text) {
		number++
		line = bytes.TrimSuffix(bytes.TrimSuffix(line, []byte{'\n'}), []byte{'\r'})
		fault := func(what string) { faults = append(faults, invalid(number, "", what)) }
		trimmed := bytes.TrimLeftFunc(line, unicode.IsSpace)
		switch name, value, ok := bytes.Cut(trimmed, []byte{'='}); {
		case len(line) >= bufio.MaxScanTokenSize:
			fault("the line is longer than 64 KiB")
		case !utf8.Valid(line):
			fault("the line is not UTF-8")
		case len(trimmed) == 0 || trimmed[0] == '#':
		case len(name) == 0:
			fault("the line has no name")
		case bytes.ContainsAny(name, " \t"):
			fault("blanks in a name, or export")
		default:
			out = append(out, entry{name: string(name), line: number, alone: !ok, reading: reading{value: bytes.Clone(value)}})
		}
	}
	return out, faults
}

// readSystemd reads as EnvironmentFile= does: the machine of
// src/basic/env-file.c of systemd, which never fails but on names.
func readSystemd(text []byte) (out []entry, faults []dsv.Fault) {
	r := systemdReader{cursor{text: text, line: 1}}
	for r.more() {
		switch c := r.peek(); {
		case blank(c) || lineEnd(c):
			r.next()
		case c == '#' || c == ';':
			r.comment()
		default:
			if e := r.assignment(); shellName(e.name) {
				out = append(out, e)
			} else {
				faults = append(faults, invalid(e.line, "", "it wants NAME=value, the name of [A-Za-z0-9_], without export"))
			}
		}
	}
	return out, faults
}

type systemdReader struct{ cursor }

func lineEnd(c byte) bool { return c == '\n' || c == '\r' }

// assignment reads NAME=value, or a name alone, which systemd ignores.
func (r *systemdReader) assignment() entry {
	name := r.word(func(c byte) bool { return c != '=' && !lineEnd(c) })
	e := entry{name: strings.TrimRight(name, " \t"), line: r.line, alone: r.peek() != '='}
	if !e.alone {
		r.next()
		e.value = r.value()
	}
	return e
}

func (r *systemdReader) comment() {
	for !lineEnd(r.peek()) {
		if r.next() == '\\' && r.more() {
			r.next()
		}
	}
}

// value reads pieces in quotes and then a bare piece, up to the line end.
func (r *systemdReader) value() []byte {
	out := []byte{}
	for r.blanks(); r.peek() == '\'' || r.peek() == '"'; r.blanks() {
		out = r.quoted(out)
	}
	quoted := len(out)
	for !lineEnd(r.peek()) {
		c := r.next()
		if c == '\\' {
			if !r.more() {
				return out
			}
			if c = r.next(); lineEnd(c) {
				continue
			}
		}
		out = append(out, c)
	}
	return out[:quoted+len(bytes.TrimRight(out[quoted:], " \t"))]
}

// quoted appends a piece in quotes. The end of the text closes them too.
func (r *systemdReader) quoted(out []byte) []byte {
	if r.next() == '\'' {
		body, _ := r.through('\'')
		return append(out, body...)
	}
	for r.more() && r.peek() != '"' {
		out = r.inDoubleQuotes(out)
	}
	r.through('"')
	return out
}

// shellName reports a name that a shell and systemd take.
var shellName = regexp.MustCompile(`^[A-Za-z_]\w*$`).MatchString
