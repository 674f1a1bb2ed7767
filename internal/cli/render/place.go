package render

import (
	"bytes"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/dotenv"
)

// place is a reference with what stands around it on its line.
type place struct {
	dotenv.Ref
	before, after string // at most maxContext bytes each, in which other references are letters
	quote         byte   // that is open there, or 0
	opened        bool   // that quote stands right before the reference
	commented     bool   // a # outside quotes stands before it
}

const maxContext = 1 << 10

func placesOf(text []byte, refs []dotenv.Ref) (places []place) {
	text = bytes.Clone(text)
	for _, r := range refs { // The quotes of a default do not count.
		from, to := r.Span()
		copy(text[from:], strings.Repeat("x", to-from))
	}
	var p place
	var at, lineStart, quoteAt int
	for _, r := range refs {
		from, to := r.Span()
		for ; at < from; at++ {
			c := text[at]
			apostrophe := c == '\'' && at > 0 && at+1 < from && isLetter(text[at-1]) && isLetter(text[at+1])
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
		p.Ref = r
		p.opened = p.quote != 0 && quoteAt == from-1
		p.before = string(text[max(lineStart, from-maxContext):from])
		p.after, _, _ = strings.Cut(string(text[to:min(len(text), to+maxContext)]), "\n")
		places = append(places, p)
	}
	return places
}

func isLetter(c byte) bool { return unicode.IsLetter(rune(c)) }

func (p place) fault(detail string) dsv.Fault {
	return dsv.Fault{Line: p.Line, Name: p.String(), Code: dsv.CodeUnprocessable, Detail: detail}
}

// addsQuotes reports whether the filter puts quotes around the value.
func (p place) addsQuotes() bool {
	return !p.Encoded && (p.Filter == dotenv.JSON || p.Filter == dotenv.YAML || p.Filter == dotenv.Shell)
}

var (
	// expansion makes a variable, a command or an escape of what follows it.
	expansion = regexp.MustCompile(`(\$|\$[{(]\s*|\{\{\s*|\\)$`)

	// A token, like base64, a path or host:port, may stand as a word of its own.
	token     = regexp.MustCompile(`^[\w/+]([\w./+=:@-]*[\w./+=-])?$`)
	wordStart = regexp.MustCompile(`(^|[\s"'(\[,>])([\w.-]+=)?$`)
	wordEnd   = regexp.MustCompile(`^($|[\s"')\],;<])`)
)

// misplaced says why no value can stand here, or returns "".
func (p place) misplaced() string {
	switch {
	case p.Filter == dotenv.Raw:
	case expansion.MatchString(p.before):
		return `stands behind $, \ or braces, which would change its value: write the reference alone`
	case p.addsQuotes() && p.quote != 0:
		return "stands in quotes, and its filter adds its own: remove those around it"
	case p.Filter == dotenv.Base64 && !p.Encoded && !p.isWord():
		return "is joined to other text, in which / + or = may mean something: add | urlencode, or make it a word of its own"
	}
	return ""
}

func (p place) isWord() bool { return wordStart.MatchString(p.before) && wordEnd.MatchString(p.after) }

// fillsQuotes reports whether the reference is all that stands between two quotes.
func (p place) fillsQuotes() bool {
	return p.opened && p.quote != '`' && strings.HasPrefix(p.after, string(p.quote))
}

func (p place) filling(value []byte) (_ filling, representable bool) {
	written, representable := p.Filter.Apply(value)
	if p.Encoded {
		written = dotenv.URLEncode(written)
	}
	if p.Encoded || p.Filter == dotenv.Base64 {
		value = written
	}
	return filling{meant: value, written: written}, representable
}

// takes reports whether a value stays within this place, in any common syntax.
func (p place) takes(value []byte) bool {
	special := func(r rune) bool { return !unicode.IsPrint(r) || strings.ContainsRune("\"'`\\$%{<&", r) }
	switch {
	case p.Encoded:
		return string(value) != "." && string(value) != ".."
	case p.Filter == dotenv.Shell:
		return !p.commented || !bytes.ContainsAny(value, "\r\n")
	case p.Filter != "" && p.Filter != dotenv.Base64:
		return true
	case len(value) == 0: // The next word could take its place.
		return p.quote != 0 || p.HasDefault
	case p.Filter == dotenv.Base64, dotenv.FitsAnywhere(value):
		return true
	case p.fillsQuotes():
		return utf8.Valid(value) && !bytes.ContainsFunc(value, special)
	}
	return p.isWord() && token.Match(value)
}

// misfit says what to do about a value that the place does not take.
func (p place) misfit(value []byte) string {
	switch {
	case p.Encoded:
		return "has a value that would change the path of a URL: store another"
	case p.Filter == dotenv.Shell:
		return "stands behind a #, and a line end in its value would end that comment: remove the line"
	case len(value) == 0:
		return "is empty: put it in quotes, or quote it with a filter"
	}
	return "has a value that could break out of its place: quote it with the filter of the file's language, " +
		"| json, | yaml, | xml, | sh or | urlencode. In another language, or for a certificate, | raw writes it unchecked"
}
