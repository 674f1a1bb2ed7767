package render

import (
	"fmt"
	"iter"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// A marker stands for a reference while a template is parsed. It is a number, which needs no quotes in any
// language: markerPrefix, and the index of the reference.
const (
	markerPrefix = "7305918264071"
	markerSize   = len(markerPrefix) + 7
)

func marker(index int) string { return fmt.Sprintf("%s%07d", markerPrefix, index) }

func hasMarker(text string) bool { return strings.Contains(text, markerPrefix) }

// markersIn yields the offset and the index of each marker.
func markersIn(text string) iter.Seq2[int, int] {
	return func(yield func(at, index int) bool) {
		for at := 0; ; at += len(markerPrefix) {
			ahead := strings.Index(text[at:], markerPrefix)
			at += ahead
			if ahead < 0 || at+markerSize > len(text) {
				return
			}
			index, err := strconv.ParseUint(text[at+len(markerPrefix):at+markerSize], 10, 31)
			if err == nil && !yield(at, int(index)) {
				return
			}
		}
	}
}

// substitute replaces each marker by what the function gives for its index.
func substitute(text string, by func(index int) string) string {
	var out strings.Builder
	done := 0
	for at, index := range markersIn(text) {
		if at >= done {
			out.WriteString(text[done:at])
			out.WriteString(by(index))
			done = at + markerSize
		}
	}
	return out.String() + text[done:]
}

// place is one occurrence of a reference, with the text around it on its line.
type place struct {
	dotenv.Ref
	index, at     int
	before, after string // at most maxContext bytes each
	quote         byte   // the quote that is open there, or 0
	opened        bool   // that quote stands right before the reference
	commented     bool   // a # outside quotes stands before it
}

const maxContext = 256

func placesOf(text string, refs []dotenv.Ref) (places []place) {
	var p place
	var at, lineStart, quoteAt int
	for from, index := range markersIn(text) {
		if index >= len(refs) { // Escapes of the template have spelled a marker.
			continue
		}
		for ; at < from; at++ {
			c := text[at]
			apostrophe := c == '\'' && at > 0 && isLetter(text[at-1]) && isLetter(text[at+1])
			switch {
			case c == '\n':
				p, lineStart = place{}, at+1
			case c == '\\' && p.quote != '\'' && text[at+1] != '\n':
				at++
			case p.quote == 0 && (c == '"' || c == '\'' || c == '`') && !apostrophe:
				p.quote, quoteAt = c, at
			case c == p.quote:
				p.quote = 0
			case c == '#' && p.quote == 0:
				p.commented = true
			}
		}
		to := from + markerSize
		p.Ref, p.index, p.at = refs[index], index, from
		p.opened = p.quote != 0 && quoteAt == from-1
		p.before = text[max(lineStart, from-maxContext):from]
		p.after, _, _ = strings.Cut(text[to:min(len(text), to+maxContext)], "\n")
		places = append(places, p)
	}
	return places
}

func isLetter(c byte) bool { return unicode.IsLetter(rune(c)) }

func (p place) fault(detail string) dsv.Fault {
	return dsv.Fault{Line: p.Line, Name: p.String(), Code: dsv.CodeUnprocessable, Detail: detail}
}

// isEncoded reports whether the value is written as base64 or as a part of a URL.
func (p place) isEncoded() bool { return p.Encoded || p.Filter == dotenv.Base64 }

// addsQuotes reports whether the filter puts quotes around the value.
func (p place) addsQuotes() bool {
	return !p.Encoded && (p.Filter == dotenv.JSON || p.Filter == dotenv.YAML || p.Filter == dotenv.TOML || p.Filter == dotenv.Shell)
}

var (
	// expansion matches what turns the following text into a variable, a command or an escape.
	expansion = regexp.MustCompile(`(\$|\$[{(]\s*|\{\{\s*|\\)$`)

	// A token, like base64, a path or host:port, may stand as a word of its own.
	token     = regexp.MustCompile(`^[\w/+]([\w./+=:@!~-]*[\w./+=!~-])?$`)
	wordStart = regexp.MustCompile(`(^|[\s"'(\[,>])([\w.-]+=)?$`)
	wordEnd   = regexp.MustCompile(`^($|[\s"')\],;<])`)
)

// misplaced says why no value can stand here, or returns "".
func (p place) misplaced() string {
	if p.Filter != dotenv.Raw && expansion.MatchString(p.before) {
		return `comes after $, \ or braces, which would change its value: write the reference alone, and store those characters as part of the value`
	}
	return ""
}

func (p place) isWord() bool { return wordStart.MatchString(p.before) && wordEnd.MatchString(p.after) }

// fillsQuotes reports whether the reference is all that stands between two quotes.
func (p place) fillsQuotes() bool {
	return p.opened && p.quote != '`' && strings.HasPrefix(p.after, string(p.quote))
}

// fitsUnescaped reports whether a value can be written here without an escape, and cannot break out in any common syntax.
func (p place) fitsUnescaped(value string) bool {
	switch {
	case p.Encoded:
		return true
	case value == "": // The next word could take its place.
		return p.quote != 0 || p.HasDefault
	case p.Filter == dotenv.Base64:
		return p.isWord()
	case dotenv.FitsAnywhere([]byte(value)):
		return true
	case p.fillsQuotes():
		return fitsBetweenQuotes(value)
	}
	return p.isWord() && token.MatchString(value)
}

func fitsBetweenQuotes(value string) bool {
	return isOneLine(value) && !strings.ContainsAny(value, "\"'`\\$%{<&")
}

// isOneLine reports whether a value is one line of visible text.
func isOneLine(value string) bool {
	return utf8.ValidString(value) && !strings.ContainsFunc(value, func(r rune) bool { return !unicode.IsPrint(r) })
}
