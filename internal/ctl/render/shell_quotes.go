package render

import (
	"regexp"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// quoting is how a shell reads the text at a place.
type quoting int

const (
	unquoted quoting = iota
	singleQuotes
	doubleQuotes
	dollarQuotes
	hereDocument
	literalHereDocument
)

// escaped lists the characters that need a backslash. Outside quotes any character may have one.
var escaped = map[quoting]string{doubleQuotes: "\\$`\"", dollarQuotes: `\'`, hereDocument: "\\$`"}

// decode removes the backslashes that a shell would remove.
func (q quoting) decode(raw string) string {
	if !strings.Contains(raw, `\`) {
		return raw
	}
	out := make([]byte, 0, len(raw))
	for at := 0; at < len(raw); at++ {
		if raw[at] == '\\' && at+1 < len(raw) && (q == unquoted || strings.IndexByte(escaped[q], raw[at+1]) >= 0) {
			at++
		}
		out = append(out, raw[at])
	}
	return string(out)
}

func (q quoting) escape(value string) string {
	if q == unquoted || q == singleQuotes {
		word, _ := dotenv.Shell.Apply([]byte(value)) // write has refused a NUL.
		if q == singleQuotes {
			word = word[1 : len(word)-1]
		}
		return string(word)
	}
	out := make([]byte, 0, len(value))
	for at := range len(value) {
		if strings.IndexByte(escaped[q], value[at]) >= 0 {
			out = append(out, '\\')
		}
		out = append(out, value[at])
	}
	return string(out)
}

// shellWordSafe matches what needs no quotes. A tilde is expanded at the start of a word, and behind = and :.
var (
	shellWordSafe = regexp.MustCompile(`^([\w./+%@-]~*|[=:])*$`)
	midWord       = regexp.MustCompile(`[\w./+%@]-*$`)
)

// needsNoQuotes reports whether a shell takes a value as it is, outside quotes and behind the text before.
func needsNoQuotes(before, value string) bool {
	if midWord.MatchString(before) && !hasMarker(before[max(0, len(before)-markerSize):]) { // Another value may be empty.
		value = strings.TrimLeft(value, "~")
	}
	return shellWordSafe.MatchString(value)
}

// write fills a reference that stands at this node. isWhole says that it is all of its word.
func (s shellScan) write(f *substitution, isWhole bool) string {
	value := f.intended
	f.written = s.quoting.escape(value)
	inHereDocument := s.quoting == hereDocument || s.quoting == literalHereDocument
	switch {
	case strings.Contains(value, "\x00"):
		return cannotHold("a shell")
	case s.strict && !dotenv.FitsAnywhere([]byte(value)), s.isPreprocessed && strings.ContainsAny(value, "\\$`\"'}\n"):
		return "is inside backquotes, arithmetic or ${...}, which would change its value: assign it to a variable first"
	case inHereDocument && s.breaksHereDocument(value):
		return "has a value that would end its here-document, or lose a tab there: assign it to a variable first"
	case s.quoting != unquoted:
	case f.quoted != "" && (f.Filter == dotenv.Shell || readsAs(f.quoted, value)):
		f.written = f.quoted
	case f.quoted == "" && (f.needsNoEscape || s.strict) && needsNoQuotes(f.before, value) && (value != "" || !isWhole):
		f.written = value
	}
	return ""
}

// expandsInQuotes matches a backquote, and a dollar sign unless every shell takes it literally before the next character.
var expandsInQuotes = regexp.MustCompile("`|\\$[^ \"%&'),./;<>\\]|}]")

// readsAs reports whether a shell reads a string in double quotes as that value.
func readsAs(quoted, value string) bool {
	return !expandsInQuotes.MatchString(value) && doubleQuotes.decode(quoted[1:len(quoted)-1]) == value
}

// breaksHereDocument reports whether a value has a line that the here-document would not keep.
func (s shellScan) breaksHereDocument(value string) bool {
	if s.redirect == nil {
		return false
	}
	var delimiter strings.Builder
	_ = syntax.NewPrinter().Print(&delimiter, s.redirect.Word) // A Builder takes everything.
	stripsTabs := s.redirect.Op == syntax.DashHdoc
	return strings.Contains("\n"+value+"\n", "\n"+strings.Trim(delimiter.String(), `"'\`)+"\n") ||
		stripsTabs && strings.Contains("\n"+value, "\n\t")
}
