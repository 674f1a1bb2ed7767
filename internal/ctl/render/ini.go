package render

import (
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

var iniLanguage = language{
	name: "INI", files: regexp.MustCompile(`\.(ini|cnf)([.-]|$)|^\.?gitconfig(\.|$)`), scan: scanINI,
	filters: []dotenv.Filter{dotenv.MySQL, dotenv.PHP, dotenv.Git, dotenv.ConfigParser, dotenv.GoINI},
}

// iniReader is a program that reads INI. They differ in quotes, escapes and comments.
type iniReader struct {
	filter  dotenv.Filter
	name    string
	files   *regexp.Regexp
	content *regexp.Regexp // recognizes a file that has another name

	removes string         // the quotes that it removes around a value
	joins   bool           // It also removes them around a part of a value.
	special *regexp.Regexp // what it does not take literally, even in a word or in those quotes
	quote   string         // the quotes that go around the result of escape
	escape  func(string) string
	refuses *regexp.Regexp // what cannot be escaped
}

var iniReaders = []iniReader{
	{
		filter: dotenv.MySQL, name: "MySQL", files: regexp.MustCompile(`(^|[._-])(my|mysqld?|mariadb)([._-].*)?\.(cnf|ini)(\.|$)`),
		content: regexp.MustCompile(`(?m)^\[(mysqld|mysqldump|mysqladmin|mysqld_safe|client-server)\]`),
		removes: `"'`, quote: `"`, refuses: regexp.MustCompile(`\x00`),
		escape: strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`, "\t", `\t`).Replace,
	},
	{
		filter: dotenv.PHP, name: "PHP", files: regexp.MustCompile(`(^|[._-])php([._-]|$)|^\.user\.ini`),
		content: regexp.MustCompile(`(?m)^(\[PHP\]|;+ *<\?php)`),
		removes: `"'`, joins: true, special: regexp.MustCompile(`^[A-Z][A-Z0-9]*_[A-Z0-9_]+$|^(?i:yes|no|on|off|none|null)$|^[^"'].*[=!~]|[=!~].*[^"']$`),
		quote: `"`, refuses: regexp.MustCompile(`[\x00\r\n]`),
		escape: strings.NewReplacer(`\`, `\\`, `"`, `\"`, `$`, `\$`).Replace,
	},
	{
		filter: dotenv.Git, name: "git", files: regexp.MustCompile(`gitconfig`),
		removes: `"`, joins: true, quote: `"`, refuses: regexp.MustCompile(`[\x00\r]`),
		escape: strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\t", `\t`).Replace,
	},
	{
		filter: dotenv.ConfigParser, name: "configparser", files: regexp.MustCompile(`^alembic\.ini`),
		special: regexp.MustCompile(`%`), refuses: regexp.MustCompile(`[\x00\r\n]|^[\s\pZ\x0b\x1c-\x1f\x85]|[\s\pZ\x0b\x1c-\x1f\x85]$`),
		escape: strings.NewReplacer("%", "%%").Replace,
	},
	{
		filter: dotenv.GoINI, name: "go-ini", files: regexp.MustCompile(`^grafana\.ini`),
		removes: `"'`, special: regexp.MustCompile(`[#;]`), quote: `"""`, refuses: regexp.MustCompile(`[\x00\r\n]|%\(.+\)s|\$(__\w+)?\{`),
		escape: func(value string) string { return value },
	},
}

var optionFiles = extension(`cnf`)

// iniReaderOf returns the reader that a filter, a name or the text indicates, or nil.
func iniReaderOf(text string, h hints) *iniReader {
	for _, matches := range []func(iniReader) bool{
		func(r iniReader) bool { return h.uses(r.filter) },
		func(r iniReader) bool { return h.isNamed(r.files) },
		func(r iniReader) bool { return r.content != nil && r.content.MatchString(text) },
		func(r iniReader) bool {
			return r.filter == dotenv.MySQL && h.isNamed(optionFiles) && strings.Contains(text, "[client]")
		},
	} {
		if i := slices.IndexFunc(iniReaders, matches); i >= 0 {
			return &iniReaders[i]
		}
	}
	return nil
}

// iniValue is the value of one line.
type iniValue struct {
	from  int    // in the document
	raw   string // with its quotes, and without a comment
	quote string // around it, or ""
}

func (v iniValue) inside() string { return v.raw[len(v.quote) : len(v.raw)-len(v.quote)] }

// iniValueAt matches what follows a key's = or :.
var iniValueAt = regexp.MustCompile(`^[ \t]*((""").*"""|(")(?:\\.|[^"\\])*"|(')[^']*'|.*?)(?:\s+[#;].*|\s*)$`)

// continuedJSON matches a further line of a value that is a JSON object. Its colon does not end a key of INI.
var continuedJSON = lazy.Regexp(`^[ \t]+[{ ]*"[^"]*" *:`)

const iniFilters = "| mysql, | php, | git, | configparser or | goini, or | text if it takes the rest of the line as it is"

func scanINI(s *scan, h hints) error {
	reader := iniReaderOf(s.text, h)
	at := 0
	for line := range strings.Lines(s.text) {
		from := at
		at += len(line)
		if !hasMarker(line) {
			continue
		}
		separator := strings.IndexByte(line, '=')
		if separator < 0 || hasMarker(line[:separator]) {
			separator = strings.IndexByte(line, ':')
		}
		first := strings.TrimLeft(line, blanks)[0]
		if first == '#' || first == ';' {
			s.addComment(line, "")
		} else if reader != nil && reader.filter == dotenv.ConfigParser && continuedJSON().MatchString(line) {
			s.addINI(from, strings.TrimRight(line, "\r\n"), reader)
		} else if first != '[' && separator >= 0 {
			s.addINI(from+separator+1, strings.TrimRight(line[separator+1:], "\r\n"), reader)
		}
	}
	return nil
}

// addINI adds the value and the comment in the rest of a line, which begins at from.
func (s *scan) addINI(from int, rest string, reader *iniReader) {
	m := iniValueAt.FindStringSubmatchIndex(rest)
	v := iniValue{from: from + m[2], raw: rest[m[2]:m[3]]}
	for group := 4; group < len(m); group += 2 {
		if m[group] >= 0 && (reader == nil || reader.removes != "") {
			v.quote = rest[m[group]:m[group+1]]
		}
	}
	f := &field{text: v.inside(), bare: bareIfWhole(v.raw)}
	if reader != nil {
		if reader.joins && !strings.ContainsAny(v.raw, `"'`) && strings.Count(v.raw, markerPrefix) == 1 {
			f.bare = func(int) bool { return true }
		}
		f.write = func(all substitutions) string { return reader.write(v, all) }
	} else {
		f.write = writeAnyINI
		f.anyINI = true
	}
	s.fields = append(s.fields, f)
	s.addComment(rest[m[3]:], "")
}

// portableINIValue matches a value that no common reader of INI misreads. PHP reports a syntax error for some of them.
var portableINIValue = lazy.Regexp(`^[\pL\pN_/+@*.-]([\pL\pN_ ./+=:@!~*?<>-]*[\pL\pN_./+=:@!~*?<>-])?$`)

// writeAnyINI is field.write for an unknown reader.
func writeAnyINI(all substitutions) string {
	for _, f := range all {
		f.written = f.intended
		switch {
		case f.quoted != "":
			return "gets quotes, which some INI parsers treat as part of the value: name your parser with " + iniFilters
		case f.needsNoEscape || f.intended == "" || portableINIValue().MatchString(f.intended):
		case f.Filter == dotenv.Text && isOneLine(f.intended) && strings.TrimSpace(f.intended) == f.intended:
		case f.Filter == dotenv.Text:
			return "has a value that the rest of a line cannot hold: use | b64, or store another value"
		default:
			return "has a value that INI parsers read differently: name your parser with " + iniFilters
		}
	}
	return ""
}

// write leaves a value unchanged if the reader takes it literally, and otherwise puts it in the reader's quotes.
func (r *iniReader) write(v iniValue, all substitutions) string {
	first := all[0]
	unchanged := true
	for _, f := range all {
		if r.refuses.MatchString(f.intended) || r.filter == dotenv.ConfigParser && needsEscape(f.intended) {
			return "has a value that " + r.name + " cannot read from a line of INI: use | b64, or store another value"
		}
		f.written = f.intended
		unchanged = unchanged && f.needsNoEscape && (f.quote == 0 || v.quote != "" || dotenv.FitsAnywhere([]byte(f.intended)))
	}
	isSpecial := func(raw string) bool { return r.special != nil && r.special.MatchString(raw) }
	switch {
	case first.quoted != "" && first.onlyQuoted() && strings.Contains(r.removes, first.quoted[:1]) && !isSpecial(first.quoted):
		first.written = first.quoted
		return ""
	case unchanged && first.quoted == "" && !slices.ContainsFunc(all, func(f *substitution) bool { return isSpecial(v.quote + f.intended + v.quote) }):
		return ""
	}
	for _, f := range all {
		f.written = r.escape(f.intended)
	}
	switch {
	case v.quote == r.quote:
	case len(v.raw) == markerSize:
		first.written = r.quote + first.written + r.quote
	case strings.ContainsAny(v.inside(), `"'\$`):
		return "has a value that cannot be written inside these quotes: put that whole string in " + r.quote
	default:
		whole := &rewrite{v.from, v.from + len(v.raw), r.quote + all.in(v.inside(), written) + r.quote}
		for _, f := range all {
			f.rewrite = whole
		}
	}
	return ""
}
