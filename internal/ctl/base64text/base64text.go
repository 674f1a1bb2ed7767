// Package base64text decodes the base64 in a text, and says where that goes on in the next line of a log. The
// search for values and the search for packed data both use it.
package base64text

import (
	"bytes"

	"github.com/dsvault/dsv/internal/base/lazy"
)

const (
	// MinLine is how many digits a line of base64 must have to be continued behind a prefix, such as a timestamp.
	MinLine = 40
	// NoDigit is the value of a byte that is no digit.
	NoDigit = 0xff
)

// Values has the six bits of each digit of the standard alphabet and of that for URLs, and NoDigit for other bytes.
var Values = func() (values [256]byte) {
	for i := range values {
		values[i] = NoDigit
	}
	for i, digit := range "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/" {
		values[digit] = byte(i)
	}
	values['-'] = values['+']
	values['_'] = values['/']
	return values
}()

// escapedDigit is a + or / as JSON, URLs and XML escape it.
var escapedDigit = lazy.Regexp(`\A(?i:(\\{1,4}u002b|%2b|&#43;|&#x2b;)|\\{1,7}/|\\{1,4}u002f|%2f|&#47;|&#x2f;)`)

// DigitAt returns the value and the length of the digit with which text begins. Without one, the length is 0.
func DigitAt(text []byte) (value byte, length int) {
	switch {
	case len(text) == 0:
	case Values[text[0]] != NoDigit:
		return Values[text[0]], 1
	case text[0] == '\\' || text[0] == '%' || text[0] == '&':
		if found := escapedDigit().FindSubmatch(text[:min(len(text), 16)]); found != nil && found[1] != nil {
			return Values['+'], len(found[0])
		} else if found != nil {
			return Values['/'], len(found[0])
		}
	}
	return 0, 0
}

// word returns how many digits text begins with, and how many bytes they take up.
func word(text []byte) (digits, length int) {
	for {
		for ; length < len(text) && Values[text[length]] != NoDigit; length++ {
			digits++
		}
		_, escaped := DigitAt(text[length:])
		if escaped == 0 {
			return digits, length
		}
		digits++
		length += escaped
	}
}

// FirstDigit returns where the base64 of a line begins, or -1. That is its first word of MinLine digits. A short last
// line is taken to begin like the one before, which began at column.
func FirstDigit(line []byte, column int) int {
	short := -1
	for at := 0; at < len(line); at++ {
		digits, length := word(line[at:])
		if digits >= MinLine {
			return at
		}
		if digits > 0 && short < 0 && at >= column {
			short = at
		}
		if at += length; bytes.HasPrefix(line[at:], []byte(`\n`)) {
			break
		}
	}
	return short
}

// LastWord returns where the last word of digits in a line begins, or -1.
func LastWord(line []byte) int {
	last := -1
	for at := 0; at < len(line); at++ {
		if digits, length := word(line[at:]); digits > 0 {
			last = at
			at += length
		}
	}
	return last
}
