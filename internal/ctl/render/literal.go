package render

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// literal is how a string or a number of JSON, YAML or TOML is written. All three have the same double quotes,
// which can hold any text.
type literal struct {
	language string
	from     int    // in the document
	raw      string // as it stands there
	text     string // decoded

	escape func(string) string             // for a value inside raw, or nil
	read   func(raw string) (string, bool) // decodes a candidate replacement for raw
}

// keptNumber matches the numbers that are written without quotes, because a reader gives them back as they are.
var keptNumber = regexp.MustCompile(`^(true|false|0|-?[1-9][0-9]{0,17}|-?(0|[1-9][0-9]*)\.[0-9]+|[1-9](\.[0-9]+)?e-[0-9]+)$`)

// write keeps the template's quotes if the values can be written in them, and else changes to double quotes.
func (l literal) write(all substitutions) string {
	for _, f := range all {
		if !utf8.ValidString(f.intended) {
			return cannotHold(l.language)
		}
	}
	first := all[0]
	isBare := len(l.raw) == markerSize
	if first.quoted != "" {
		if got, ok := l.read(first.quoted); ok && got == first.intended {
			first.written = first.quoted
			return ""
		}
	}
	wantsString := isBare && (first.quoted != "" || first.Filter == dotenv.Text && !first.Encoded)
	if !wantsString && (l.tryWrite(all, nil) || l.escape != nil && l.tryWrite(all, l.escape)) {
		return ""
	}
	quoted := doubleQuoted(all.in(l.text, intended))
	if isBare {
		first.written = quoted
		return ""
	}
	whole := &rewrite{l.from, l.from + len(l.raw), quoted}
	for _, f := range all {
		f.rewrite = whole
	}
	return ""
}

// tryWrite writes the values with that escape, or with none, and reports whether they are read back correctly.
func (l literal) tryWrite(all substitutions, escape func(string) string) bool {
	for _, f := range all {
		f.written = f.intended
		if escape != nil {
			f.written = escape(f.intended)
		}
		if needsEscape(f.written) {
			return false
		}
	}
	template, parsed := l.read(l.raw)
	got, ok := l.read(all.in(l.raw, written))
	return parsed && ok && got == all.in(template, intended)
}

// needsEscape reports whether a text has a character that parsers refuse, or differ about, unless it is escaped.
func needsEscape(text string) bool {
	return !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool {
		isControl := r < ' ' && r != '\n' && r != '\t' || 0x7f <= r && r < 0xa0
		return isControl || r == 0x2028 || r == 0x2029 || r == 0xfeff || r == 0xfffe || r == 0xffff
	})
}

func doubleQuoted(text string) string {
	quoted, _ := dotenv.YAML.Apply([]byte(text)) // The callers have checked that it is UTF-8.
	return string(quoted)
}

// inDoubleQuotes escapes a value for a place between double quotes.
func inDoubleQuotes(value string) string {
	quoted := doubleQuoted(value)
	return quoted[1 : len(quoted)-1]
}
