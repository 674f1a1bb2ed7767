// Package textfile turns text as editors and shells save it into UTF-8. Windows PowerShell writes UTF-16,
// and Notepad may begin a file with a byte order mark.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const byteOrderMark = "\ufeff"

// These errors continue a sentence that begins with the name of the file.
var (
	errUTF32    = errors.New("is text in UTF-32: save it as UTF-8")
	errUnmarked = errors.New("is not text, or is UTF-16 without a byte order mark: save it as UTF-8")
	errBroken   = errors.New("begins as UTF-16, but is cut off or goes on in another encoding: save it as UTF-8")
)

// IsUTF16 reports whether a text begins with a byte order mark of UTF-16.
func IsUTF16(text []byte) bool {
	return bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff"))
}

// ToUTF8 converts UTF-16 into new memory, and drops its byte order mark. It returns any other text as it is.
// Malformed UTF-16 is an error, because a replacement character would change a secret.
func ToUTF8(text []byte) ([]byte, error) {
	switch {
	case bytes.HasPrefix(text, []byte("\xff\xfe\x00\x00")), bytes.HasPrefix(text, []byte("\x00\x00\xfe\xff")):
		return nil, errUTF32
	case !IsUTF16(text) && len(text) >= 4 && (text[0]|text[2] == 0 || text[1]|text[3] == 0):
		return nil, errUnmarked
	case !IsUTF16(text):
		return text, nil
	case len(text)%2 != 0:
		return nil, errBroken
	}
	var order binary.ByteOrder = binary.BigEndian
	if text[0] == 0xff {
		order = binary.LittleEndian
	}
	out := make([]byte, 0, len(text)/2*3) // It never grows, which would leave a copy.
	for ; len(text) > 0; text = text[2:] {
		r := rune(order.Uint16(text))
		if utf16.IsSurrogate(r) && len(text) >= 4 {
			if pair := utf16.DecodeRune(r, rune(order.Uint16(text[2:]))); pair != utf8.RuneError {
				r, text = pair, text[2:]
			}
		}
		if utf16.IsSurrogate(r) {
			clear(out)
			return nil, errBroken
		}
		out = utf8.AppendRune(out, r)
	}
	return bytes.TrimPrefix(out, []byte(byteOrderMark)), nil
}

// Decode returns a text in UTF-8 without a byte order mark. The result may share memory with text.
// What cannot be converted stays as it is, for the caller's parser to refuse.
func Decode(text []byte) []byte {
	if converted, err := ToUTF8(text); err == nil {
		text = converted
	}
	return bytes.TrimPrefix(text, []byte(byteOrderMark))
}

// PEM is Decode for certificates. It also removes the marks inside a bundle that was joined from several
// files, which would hide the certificates behind them, and makes each line end an LF.
func PEM(text []byte) []byte {
	return []byte(strings.NewReplacer(byteOrderMark, "", "\r\n", "\n", "\r", "\n").Replace(string(Decode(text))))
}

// Line returns the number of the line that has the byte at offset, from 1.
func Line(text []byte, offset int) int { return 1 + bytes.Count(text[:offset], []byte("\n")) }
