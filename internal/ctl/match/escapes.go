package match

import (
	"html"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// beginsEscape has the first bytes of all escapes.
var beginsEscape = [256]bool{'\\': true, '%': true, '&': true, '+': true, '"': true, '\'': true, '$': true}

// mayBeEscape reports whether two bytes may begin an escape of two or more. The second may be escaped itself.
func mayBeEscape(first, second byte) bool {
	c := char(second)
	isNested := beginsCode(second)
	switch first {
	case '\\':
		return !c.isAlphanumeric() || controls[second] != 0 || c.digit() < 8 || strings.IndexByte("uUx", second) >= 0
	case '%':
		return isNested || c.digit() < 16
	case '&':
		return isNested || second == '#' || c.isAlphanumeric()
	case '"':
		return second == '"' // If the second quote is escaped, the first is part of the value.
	case '\'':
		return isNested || second == '\'' || second == '"' || second == '$'
	case '$':
		return isNested || second == '\'' || second == '$'
	}
	return false
}

// unescape adds the readings of the escapes that begin with the reading e.
func (r *reader) unescape(e escape) {
	switch e.char {
	case '\\':
		r.backslash(e)
	case '%':
		if e, n, ok := r.number(e, 16, 2); ok {
			r.add(e, char(n), inURL)
		}
	case '+':
		r.add(e, ' ', inURL)
	case '&':
		r.entity(e)
	case '"':
		r.doubled(e) // CSV
	case '\'':
		r.doubled(e)              // YAML, SQL and PowerShell
		r.fixed(e, `\''`, '\'')   // shells
		r.fixed(e, `"'"'`, '\'')  // Python's shlex
		r.fixed(e, `$'`, nothing) // GNU's tools, before a control character
	case '$':
		r.doubled(e)             // Compose and make
		r.fixed(e, `'`, nothing) // zsh, likewise
	}
}

// doubled reads a character that is written twice. Two single quotes may also end one quotation and begin the next.
func (r *reader) doubled(e escape) {
	for _, next := range r.after(e) {
		if next.char != e.char || e.isUneven(next) {
			continue
		}
		r.add(e.then(next), e.char, inQuotes)
		if e.char == '\'' {
			r.add(e.then(next), nothing, inQuotes)
		}
	}
}

// fixed reads an escape that goes on with exactly the text rest.
func (r *reader) fixed(e escape, rest string, means char) {
	if rest == "" {
		r.add(e, means, inQuotes)
		return
	}
	for _, next := range r.after(e) {
		if next.char == char(rest[0]) {
			r.fixed(e.then(next), rest[1:], means)
		}
	}
}

// controls has what a letter means after a backslash.
var controls = [256]char{'a': '\a', 'b': '\b', 'e': 0x1b, 'E': 0x1b, 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// backslash reads the escapes of JSON, Java's properties, shells, and the strings of most languages.
func (r *reader) backslash(first escape) {
	for _, next := range r.after(first) {
		if first.isUneven(next) {
			continue
		}
		e := first.then(next)
		switch c := next.char; c {
		case '"', '\\', '/':
			r.add(e, c, inJSON)
		case 'b', 'f', 'n', 'r', 't':
			r.add(e, controls[c], inJSON)
		case 'a', 'e', 'E', 'v':
			r.add(e, controls[c], inQuotes)
		case 'u':
			r.codeUnit(e)
		case 'U':
			if e, n, ok := r.number(e, 16, 8); ok {
				r.addRune(e, n, inQuotes)
			}
		case 'x':
			if e, n, ok := r.number(e, 16, 2); ok {
				r.add(e, char(n), inQuotes)
			}
		case '0', '1', '2', '3':
			if e, n, ok := r.number(e, 8, 2); ok {
				r.add(e, char(c.digit()<<6|n), inQuotes)
			} else if c == '0' {
				r.add(first.then(next), 0, inQuotes)
			}
		case '\r', '\n':
			r.add(e, continuation, inQuotes)
			r.add(e, c, inQuotes)
		default:
			if c >= 0 && !c.isAlphanumeric() {
				r.add(e, c, inQuotes)
			}
		}
	}
}

// codeUnit reads the digits after \u, and the second half of a surrogate pair.
func (r *reader) codeUnit(e escape) {
	e, high, ok := r.number(e, 16, 4)
	if !ok {
		return
	}
	if !utf16.IsSurrogate(high) {
		r.addRune(e, high, inJSON)
		return
	}
	for _, backslash := range r.after(e) {
		if backslash.char != '\\' {
			continue
		}
		if e, ok := r.take(e.then(backslash), func(c char) bool { return c == 'u' }); ok {
			if e, low, ok := r.number(e, 16, 4); ok {
				r.addRune(e, utf16.DecodeRune(high, low), inJSON)
			}
		}
	}
}

// entity reads a character reference of XML or HTML.
func (r *reader) entity(e escape) {
	const longestName = 32
	name := make([]byte, 0, longestName)
	isPart := func(c char) bool { return c.isAlphanumeric() || c == ';' || c == '#' && len(name) == 0 }
	for e.char != ';' {
		var ok bool
		if e, ok = r.take(e, isPart); !ok || len(name) == longestName {
			return
		}
		name = append(name, byte(e.char))
	}
	if c, ok := entityRune(name); ok {
		r.addRune(e, c, inXML)
	}
}

// entityRune returns the character of a reference, which has no ampersand but has its semicolon.
func entityRune(name []byte) (_ rune, ok bool) {
	if name[0] != '#' {
		text := html.UnescapeString("&" + string(name))
		r, size := utf8.DecodeRuneInString(text)
		return r, size == len(text)
	}
	// Package html would replace the numbers of control characters, which XML keeps.
	digits, base := name[1:len(name)-1], rune(10)
	if len(digits) > 0 && digits[0]|0x20 == 'x' {
		digits, base = digits[1:], 16
	}
	var n rune
	for _, b := range digits {
		if char(b).digit() >= base || n > utf8.MaxRune {
			return 0, false
		}
		n = n*base + char(b).digit()
	}
	return n, len(digits) > 0
}

// number reads a number with exactly so many digits.
func (r *reader) number(e escape, base rune, digits int) (_ escape, n rune, ok bool) {
	for range digits {
		if e, ok = r.take(e, func(c char) bool { return c.digit() < base }); !ok {
			return e, 0, false
		}
		n = n*base + e.char.digit()
	}
	return e, n, true
}
