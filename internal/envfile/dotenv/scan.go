package dotenv

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
)

// span is a half-open range of bytes.
type span struct{ from, to int }

func (s span) of(b []byte) []byte { return b[s.from:s.to] }

// grammar has the options for parsing a line. There is one for smart, one for its templates, and one for compose.
type grammar struct {
	template     bool   // enc("...") is a value of its own
	tabComment   bool   // a tab before # begins a comment, not only a space
	hashValue    bool   // "A= # x" is "# x", not empty
	bareDollar   bool   // \$ without quotes is a literal $
	singleEscape bool   // \' inside single quotes is a quote
	dollarPair   bool   // $$ outside single quotes is one $
	noTicks      bool   // back-ticks are never active
	keepsCR      bool   // CR LF in quotes is not read as LF
	escapes      string // the bytes that a back-slash escapes in double quotes: see controls
}

const (
	commonEscapes = `nrt"\$`
	bom           = "\ufeff"
)

var (
	smartGrammar    = grammar{tabComment: true, bareDollar: true, escapes: commonEscapes + "`"}
	templateGrammar = grammar{template: true, tabComment: true, bareDollar: true, escapes: commonEscapes + "`"}
	composeGrammar  = grammar{hashValue: true, singleEscape: true, dollarPair: true, noTicks: true, keepsCR: true, escapes: commonEscapes + "abfv"}
)

// statement is one NAME=value or NAME.
type statement struct {
	line     int    // of the name
	all      span   // from the start of its line through its last line end
	name     string // never empty
	export   bool
	equals   bool // it has a =
	nameOnly bool // it has neither = nor a value
	quote    byte // 0, ' or "
	outer    span // the value with its quotes
	value    span // the value without its quotes
	// literal means that the value is enc("..."). Then outer is all of that, and value and quote are those of the literal.
	literal bool
	// apostrophes means that the value has \' in single quotes, which is how python-dotenv writes an apostrophe.
	apostrophes bool
}

// grammar returns how the value of a statement in a template is decoded.
func (st statement) grammar() grammar {
	g := smartGrammar
	g.singleEscape = st.apostrophes
	return g
}

// cursor is a position in a text.
type cursor struct {
	text      []byte
	pos, line int
}

func (c *cursor) more() bool { return c.pos < len(c.text) }

// peek returns the next byte, or a line end at the end of the text.
func (c *cursor) peek() byte {
	if c.more() {
		return c.text[c.pos]
	}
	return '\n'
}

// take reads n bytes.
func (c *cursor) take(n int) []byte {
	b := c.text[c.pos : c.pos+n]
	c.pos += n
	c.line += bytes.Count(b, []byte{'\n'})
	return b
}

func (c *cursor) next() byte { return c.take(1)[0] }

// through consumes up to and including the byte end, or all the rest if there is none.
func (c *cursor) through(end byte) (before []byte, found bool) {
	before, after, found := bytes.Cut(c.text[c.pos:], []byte{end})
	c.take(len(c.text) - c.pos - len(after))
	return before, found
}

func (c *cursor) blanks() { c.word(blank) }

// word consumes bytes as long as part reports true, and returns them.
func (c *cursor) word(part func(byte) bool) string {
	from := c.pos
	for c.more() && part(c.text[c.pos]) {
		c.pos++
	}
	return string(c.text[from:c.pos])
}

// inDoubleQuotes reads one byte or escape as a shell and systemd do there, and appends what it stands for.
func (c *cursor) inDoubleQuotes(out []byte) []byte {
	b := c.next()
	switch {
	case b != '\\' || !c.more():
	case c.peek() == '\n':
		c.next()
		return out
	case strings.IndexByte(shellEscapes, c.peek()) >= 0:
		b = c.next()
	}
	return append(out, b)
}

type scanner struct {
	grammar
	cursor
	out    []statement
	faults []dsv.Fault
}

// scan reads the whole text. The values are not decoded.
func (g grammar) scan(text []byte) ([]statement, []dsv.Fault) {
	s := &scanner{grammar: g, cursor: cursor{text: text, line: 1}}
	if bytes.HasPrefix(text, []byte(bom)) {
		s.pos = len(bom)
	}
	for s.more() {
		s.statement()
	}
	return s.out, s.faults
}

// nextLine skips to the next line. It refuses a lone CR, which only some programs treat as a line end.
func (s *scanner) nextLine() {
	line, _, _ := bytes.Cut(s.text[s.pos:], []byte{'\n'})
	if i := bytes.IndexByte(line, '\r'); i >= 0 && i < len(line)-1 {
		s.faults = append(s.faults, invalid(s.line, "", "has a CR that is not part of a line end: save the file with LF or CR LF as line ends"))
	}
	s.through('\n')
}

func (s *scanner) statement() {
	st := statement{line: s.line, all: span{from: s.pos}}
	s.blanks()
	if s.atEnd() || s.peek() == '#' || s.template && s.atExportList() {
		s.nextLine()
		return
	}
	st.name, st.export = s.name()
	text := "does not begin with a name: write NAME=value"
	if st.name != "" {
		text = s.assignment(&st)
	} else if bytes.HasPrefix(s.text[st.all.from:], []byte("\ufeff")) {
		text = "begins with a byte order mark, which an editor does not show: save the file that this line comes from without one"
	}
	if text != "" {
		if !st.equals {
			st.name = "" // it may be a line of a secret value that lost its quotes
		}
		s.faults = append(s.faults, invalid(st.line, st.name, text))
		if s.line == st.line { // Otherwise a value of several lines was read, and scanning resumes after it.
			s.pos = st.all.from
		}
	}
	s.nextLine()
	if text == "" {
		st.all.to = s.pos
		s.out = append(s.out, st)
	}
}

// atExportList reports whether the rest of the text is one line that exports all variables before it, in their order.
// An export for a shell ends with that line, which assigns nothing.
func (s *scanner) atExportList() bool {
	rest, found := bytes.CutPrefix(s.text[s.pos:], []byte("export"))
	if !found || bytes.IndexByte(rest, '\n') < len(rest)-1 {
		return false
	}
	for _, st := range s.out {
		if rest, found = bytes.CutPrefix(rest, []byte(" "+st.name)); !found {
			return false
		}
	}
	return len(s.out) > 0 && string(rest) == "\n"
}

// name reads an optional export and the name.
func (s *scanner) name() (name string, export bool) {
	name = s.word(nameByte)
	if name != "export" || !blank(s.peek()) {
		return name, false
	}
	behind := s.pos
	s.blanks()
	if next := s.word(nameByte); next != "" {
		return next, true
	}
	s.pos = behind // a variable called export
	return name, false
}

// assignment reads from the end of the name up to the line end. It returns the text of a fault, or "".
func (s *scanner) assignment(st *statement) string {
	name := s.pos
	s.blanks()
	switch {
	case s.atEnd() || s.peek() == '#' && s.pos > name:
		st.nameOnly = true
		return ""
	case s.peek() == ':':
		return "has a colon: write NAME=value"
	case s.peek() != '=' || len(st.name) > 256: // each fault of a line repeats its name
		return "is not like NAME=value, with a name of letters, digits, _, . and -, 256 at most; if it belongs to the value above, put all of that in one pair of quotes"
	}
	s.pos++
	st.equals = true
	equals := s.pos
	s.blanks()
	switch {
	case s.atEnd() || s.peek() == '#' && s.pos > equals && !s.hashValue:
		st.outer = span{s.pos, s.pos}
		if s.pos > equals && !s.atEnd() {
			st.outer = span{equals, equals} // a comment needs its blank
		}
		st.value = st.outer
		return ""
	case s.peek() == '\'' || s.peek() == '"':
		return s.quoted(st)
	case s.template && (bytes.HasPrefix(s.text[s.pos:], []byte(`enc("`)) || bytes.HasPrefix(s.text[s.pos:], []byte(`enc('`))):
		return s.literal(st)
	case s.template && s.peek() == '`' && s.skipBackTickLines():
		return "has several lines in backticks, which only Node reads as quotes: replace them with single quotes"
	}
	s.bare(st)
	return ""
}

// skipBackTickLines reads a value in back-ticks if it ends in a later line. Its lines must not become assignments.
func (s *scanner) skipBackTickLines() bool {
	value, _, closed := bytes.Cut(s.text[s.pos+1:], []byte("`"))
	if !closed || !bytes.Contains(value, []byte("\n")) {
		return false
	}
	behind := *s
	behind.take(len(value) + 2)
	if behind.onlyCommentAfter("") != "" {
		return false
	}
	*s = behind
	return true
}

func (s *scanner) bare(st *statement) {
	from := s.pos
	for !s.atEnd() && s.peek() != '\r' {
		if s.peek() == '#' && s.pos > from && (s.text[s.pos-1] == ' ' || s.tabComment && s.text[s.pos-1] == '\t') {
			break
		}
		s.pos++
	}
	st.outer = span{from, from + len(bytes.TrimRight(s.text[from:s.pos], " \t"))}
	st.value = st.outer
}

func (s *scanner) quoted(st *statement) string {
	st.outer.from = s.pos
	if text := s.quotes(st); text != "" {
		return text
	}
	st.outer.to = s.pos
	if s.line > st.line {
		return s.onlyCommentAfter("the closing quote, on line " + strconv.Itoa(s.line))
	}
	return s.onlyCommentAfter("the closing quote")
}

// quotes reads from a quote through its closing quote.
func (s *scanner) quotes(st *statement) string {
	st.quote = s.text[s.pos]
	st.apostrophes = s.template && !st.literal && hasApostrophes(s.text[s.pos:])
	escapes := st.quote == '"' || s.singleEscape || st.apostrophes
	for i := s.pos + 1; i < len(s.text); i++ {
		switch c := s.text[i]; {
		case c == st.quote:
			st.value = span{s.pos + 1, i}
			s.take(i + 1 - s.pos)
			return ""
		case c == '\\' && escapes && i+1 < len(s.text) && (st.quote == '"' || s.text[i+1] == '\''):
			i++
		}
	}
	return "has a quote that is never closed"
}

// hasApostrophes reports whether text begins with a value in single quotes that cannot end at its first \',
// because more than a comment follows. So 'C:\dir\' keeps its back-slash.
func hasApostrophes(text []byte) bool {
	if text[0] != '\'' {
		return false
	}
	value, rest, _ := bytes.Cut(text[1:], []byte("'"))
	rest = bytes.TrimLeft(rest, " \t")
	return bytes.HasSuffix(value, []byte(`\`)) && len(rest) > 0 && !lineEnd(rest[0]) && rest[0] != '#'
}

// onlyCommentAfter returns a fault unless only blanks and a comment follow.
func (s *scanner) onlyCommentAfter(what string) string {
	s.blanks()
	if s.atEnd() || s.peek() == '#' {
		return ""
	}
	return "has text after " + what + ": remove that, or put the whole value in one pair of quotes"
}

func (s *scanner) literal(st *statement) string {
	st.literal = true
	st.outer.from = s.pos
	s.pos += len("enc(")
	if text := s.quotes(st); text != "" {
		return text
	}
	if s.peek() != ')' {
		return "has an enc( whose literal is not followed by )"
	}
	s.pos++
	st.outer.to = s.pos
	return s.onlyCommentAfter("enc(...)")
}

func blank(c byte) bool { return c == ' ' || c == '\t' }

// atEnd reports whether the scanner is at the end of a line: LF, CR LF, a CR that ends the text, or the end of the text.
func (s *scanner) atEnd() bool {
	rest := s.text[s.pos:]
	return len(rest) == 0 || rest[0] == '\n' || rest[0] == '\r' && (len(rest) == 1 || rest[1] == '\n')
}
