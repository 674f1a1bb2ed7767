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
		out[i] = entry{name: st.name, line: st.line, nameOnly: st.nameOnly, parsedValue: g.read(st.value.of(text), st.quote)}
	}
	return out, faults
}

// readDocker reads as `docker run --env-file` does: see opts/file.go and
// pkg/kvfile of docker/cli.
func readDocker(text []byte) (out []entry, faults []dsv.Fault) {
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
			fault("spaces in a name, or export")
		default:
			out = append(out, entry{name: string(name), line: number, nameOnly: !ok, parsedValue: parsedValue{value: bytes.Clone(value)}})
		}
	}
	return out, faults
}

// readSystemd reads as EnvironmentFile= does.
// It follows the state machine in src/basic/env-file.c of systemd, which fails only on names.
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
	e := entry{name: strings.TrimRight(name, " \t"), line: r.line, nameOnly: r.peek() != '='}
	if !e.nameOnly {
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

// shellName reports whether a shell and systemd accept a name.
var shellName = regexp.MustCompile(`^[A-Za-z_]\w*$`).MatchString

// These match what python-dotenv 1 reads: a blank or comment line, or an assignment.
var (
	pyBlankLine = regexp.MustCompile(`^[^\S\n]*(?:#[^\n]*)?(?:\n|$)`)
	pyLine      = regexp.MustCompile(`^\s*(?:export[^\S\n]+)?(?:'([^']+)'|([^=#\s]+))[^\S\n]*(=[^\S\n]*(?:'((?:\\'|[^'])*)'|"((?:\\"|[^"])*)"|([^'"\n][^\n]*)?))?(?:[^\S\n]*#[^\n]*)?[^\S\n]*(?:\n|$)`)
	pyComment   = regexp.MustCompile(`\s+#.*`)
	pyVariable  = regexp.MustCompile(`\$\{[^}:]*(?::-[^}]*)?\}`) // in every kind of quotes
)

// readPython reads as python-dotenv does.
func readPython(text []byte) ([]entry, []dsv.Fault) {
	text = unixLines(text)
	var out []entry
	for line := 1; len(text) > 0; {
		size := len(pyBlankLine.Find(text))
		if size == 0 {
			m := pyLine.FindSubmatch(text)
			if m == nil {
				return out, []dsv.Fault{invalid(line, "", "it is neither an assignment nor a comment")}
			}
			if bytes.HasSuffix(m[4], []byte{'\\'}) || bytes.HasSuffix(m[5], []byte{'\\'}) { // 1.2.2 then reads on into the next lines
				return out, []dsv.Fault{invalid(line, "", "a backslash stands before the closing quote")}
			}
			size = len(m[0])
			e := entry{name: string(m[1]) + string(m[2]), line: line, nameOnly: m[3] == nil}
			switch {
			case m[4] != nil:
				e.value, _ = grammar{escapes: `\'`}.decode(m[4], '"') // single quotes work like double ones, with fewer escapes
			case m[5] != nil:
				e.value, _ = grammar{escapes: `\'"abfnrtv`}.decode(m[5], '"')
			default:
				e.value = bytes.Clone(bytes.TrimSpace(pyComment.ReplaceAll(m[6], nil)))
			}
			for _, at := range pyVariable.FindAllIndex(e.value, -1) {
				e.active = append(e.active, span{at[0], at[1]})
			}
			out = append(out, e)
		}
		line += bytes.Count(text[:size], []byte{'\n'})
		text = text[size:]
	}
	return out, nil
}

// jsGrammar reads as the npm packages do. util.parseEnv of node agrees on what the
// dialects write.
type jsGrammar struct {
	node    bool // as node itself, to which \r is two characters
	expands bool // as dotenvx, which expands $ everywhere but in single quotes
	next    bool // as Next.js, which expands variables in any quotes and recursively, except after \$
}

var nextDollar = regexp.MustCompile(`\\?\$`)

// jsLine is the regular expression that dotenv 18 itself uses.
var jsLine = regexp.MustCompile("(?m)^\\s*(?:export\\s+)?([\\w.-]+)(?:\\s*=\\s*?|:\\s+?)(\\s*'(?:\\\\'|[^'])*'|\\s*\"(?:\\\\\"|[^\"])*\"|\\s*`(?:\\\\`|[^`])*`|[^#\\r\\n]+)?\\s*(?:#.*)?$")

func (g jsGrammar) entries(text []byte) (out []entry, _ []dsv.Fault) {
	text = unixLines(text)
	line, at := 1, 0
	for _, m := range jsLine.FindAllSubmatchIndex(text, -1) {
		line, at = line+bytes.Count(text[at:m[2]], []byte{'\n'}), m[2]
		e := entry{name: string(text[m[2]:m[3]]), line: line}
		var raw []byte
		if m[4] >= 0 {
			raw = bytes.TrimSpace(text[m[4]:m[5]])
		}
		quote := byte(0)
		if n := len(raw); n > 1 && bytes.IndexByte([]byte("'\"`"), raw[0]) >= 0 && raw[n-1] == raw[0] {
			quote, raw = raw[0], raw[1:n-1]
		}
		e.value = bytes.Clone(raw)
		if quote == '"' {
			e.value = bytes.ReplaceAll(e.value, []byte(`\n`), []byte{'\n'})
		}
		if quote == '"' && !g.node {
			e.value = bytes.ReplaceAll(e.value, []byte(`\r`), []byte{'\r'})
		}
		if g.next {
			e.value = nextDollar.ReplaceAllFunc(e.value, func(m []byte) []byte { return m[1:] }) // a bare $ is lost
		}
		if g.expands && quote != '\'' {
			e.value = bytes.ReplaceAll(e.value, []byte(`\$`), []byte{'$'})
			var places []int
			for i, c := range e.value {
				if c == '$' || c == '`' {
					places = append(places, i)
				}
			}
			e.active = expansions(e.value, places)
		}
		out = append(out, e)
	}
	return out, nil
}

// unixLines is text with LF for every line end.
func unixLines(text []byte) []byte {
	return bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte{'\n'}), []byte{'\r'}, []byte{'\n'})
}
