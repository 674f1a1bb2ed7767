package textfile

import (
	"bytes"
	"unicode"
	"unicode/utf8"
)

// IsLine reports whether b is one line of text. Binary data may end with a line end by chance.
func IsLine(b []byte) bool {
	return utf8.Valid(b) && bytes.IndexFunc(b, func(r rune) bool { return r != '\t' && unicode.IsControl(r) }) < 0
}

// IsUTF16Value reports whether a secret's value is text in UTF-16. A value may be any bytes, so it must begin with the
// byte order mark and a Latin letter.
func IsUTF16Value(b []byte) bool {
	return len(b) > 3 && (b[0] == 0xff && b[1] == 0xfe && b[3] == 0 || b[0] == 0xfe && b[1] == 0xff && b[2] == 0)
}

// WithoutLineEnd is b without one line end at its end.
func WithoutLineEnd(b []byte) []byte {
	return bytes.TrimSuffix(bytes.TrimSuffix(b, []byte("\n")), []byte("\r"))
}
