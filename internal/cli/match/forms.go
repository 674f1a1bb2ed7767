package match

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// form is one encoding of a value. encode returns nil for a value that has no such encoding.
type form struct {
	name   string
	encode func(value []byte) []byte
}

// forms has several rows of one name where common encoders differ. Of rows with the same result, the first counts.
var forms = []form{
	{"plain", func(value []byte) []byte { return value }},
	{"plain", withLineEnds("\n")},
	{"plain", withLineEnds("\r\n")},
	{"UTF-16", inUTF16},

	{"diff", withLineEnds("\n+")},
	{"diff", withLineEnds("\n-")},
	{"diff", withLineEnds("\r\n+")},
	{"diff", withLineEnds("\r\n-")},

	{"base64", func(value []byte) []byte { return base64.StdEncoding.AppendEncode(nil, value) }},
	{"base64", inBase64(base64.RawStdEncoding, 0)},
	{"base64", inBase64(base64.RawStdEncoding, 1)},
	{"base64", inBase64(base64.RawStdEncoding, 2)},
	{"base64", inBase64(base64.RawURLEncoding, 0)},
	{"base64", inBase64(base64.RawURLEncoding, 1)},
	{"base64", inBase64(base64.RawURLEncoding, 2)},
	{"base64", inBase64Lines(76)}, // base64(1)
	{"base64", inBase64Lines(64)}, // OpenSSL

	{"URL", inURL("~", "%20", upperHex)},       // RFC 3986
	{"URL", inURL("~", "+", upperHex)},         // a query
	{"URL", inURL("~", "+", lowerHex)},         // curl
	{"URL", inURL("*", "+", upperHex)},         // browsers' forms, and Java
	{"URL", inURL("~!'()*", "%20", upperHex)},  // JavaScript
	{"URL", inURL("~/", "%20", upperHex)},      // Python
	{"URL", inURL("~$&+=:@", "%20", upperHex)}, // a path in Go
	{"URL", inURL("~$&+,;=", "%20", upperHex)}, // a password in Go

	{"JSON", inJSON(func(rune) bool { return false })},
	{"JSON", inJSON(func(r rune) bool { return strings.ContainsRune("<>&\u2028\u2029", r) })}, // Go
	{"JSON", inJSON(func(r rune) bool { return r > '~' })},                                    // Python
	{"JSON", inJSON(func(r rune) bool { return r > '~' || r == '/' })},                        // PHP

	{"quoted", escaping("\\\"$`", "\n")}, // a shell's double quotes, and systemd
	{"quoted", escaping("\\\"$`", `\n`)}, // a .env file
	{"quoted", escaping("\\\"$", `\n`)},  // Compose
	{"quoted", escaping("$", "\n")},      // Next.js
	{"quoted", escaping("\\'", "\n")},    // fish
	{"quoted", escaping("\\'", `\n`)},    // single quotes in Python and JavaScript
	{"quoted", replacing("'", `'\''`)},   // a shell's single quotes
	{"quoted", replacing("'", `'"'"'`)},
	{"quoted", replacing("'", "''")}, // YAML, SQL and PowerShell
	{"quoted", replacing("$", "$$")}, // Compose's YAML, and make
}

// formsOf returns the first rows of forms that apply to a part. An encoded value is found as a whole, not by a line.
func formsOf(p Part) []form {
	if p.Piece == KeyLine || p.Piece == anyLine {
		return forms[:1]
	}
	return forms
}

func withLineEnds(end string) func([]byte) []byte {
	return func(value []byte) []byte {
		unix := bytes.ReplaceAll(value, []byte("\r\n"), []byte("\n"))
		return bytes.ReplaceAll(unix, []byte("\n"), []byte(end))
	}
}

// inUTF16 encodes a value as little-endian UTF-16. It drops a final zero byte, so that Latin text
// matches in both byte orders.
func inUTF16(value []byte) []byte {
	if !utf8.Valid(value) {
		return nil
	}
	text := make([]byte, 0, 2*len(value))
	for _, unit := range utf16.Encode(bytes.Runes(value)) {
		text = binary.LittleEndian.AppendUint16(text, unit)
	}
	return bytes.TrimSuffix(text, []byte{0})
}

// inBase64 returns an encoder for a value that begins at offset within a group of three bytes.
// It keeps only the characters that do not depend on the surrounding bytes.
func inBase64(encoding *base64.Encoding, offset int) func([]byte) []byte {
	return func(value []byte) []byte {
		shifted := append(make([]byte, offset), value...)
		return encoding.AppendEncode(nil, shifted)[encoding.EncodedLen(offset) : len(shifted)*8/6]
	}
}

// inBase64Lines returns an encoder for a value that was encoded by itself, and wrapped into lines.
func inBase64Lines(width int) func([]byte) []byte {
	encode := inBase64(base64.RawStdEncoding, 0)
	return func(value []byte) []byte {
		return bytes.Join(slices.Collect(slices.Chunk(encode(value), width)), []byte("\n"))
	}
}

const (
	upperHex = "0123456789ABCDEF"
	lowerHex = "0123456789abcdef"
)

// inURL escapes all but letters, digits, "-._" and the characters of keep.
func inURL(keep, space, hex string) func([]byte) []byte {
	var kept [256]bool
	for _, b := range []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._" + keep) {
		kept[b] = true
	}
	return func(value []byte) []byte {
		text := make([]byte, 0, len(value)*5/4)
		for _, b := range value {
			switch {
			case kept[b]:
				text = append(text, b)
			case b == ' ':
				text = append(text, space...)
			default:
				text = append(text, '%', hex[b>>4], hex[b&15])
			}
		}
		return text
	}
}

var shortEscapes = map[rune]byte{'"': '"', '\\': '\\', '/': '/', '\b': 'b', '\f': 'f', '\n': 'n', '\r': 'r', '\t': 't'}

// inJSON returns an encoder for a JSON string without its quotes.
// It escapes what JSON requires, and each rune for which also is true.
func inJSON(also func(rune) bool) func([]byte) []byte {
	return func(value []byte) []byte {
		if !utf8.Valid(value) {
			return nil
		}
		text := make([]byte, 0, len(value)*5/4)
		for _, r := range string(value) {
			switch {
			case r >= ' ' && r != '"' && r != '\\' && !also(r):
				text = utf8.AppendRune(text, r)
			case shortEscapes[r] != 0:
				text = append(text, '\\', shortEscapes[r])
			default:
				for _, unit := range utf16.AppendRune(nil, r) {
					text = fmt.Appendf(text, `\u%04x`, unit)
				}
			}
		}
		return text
	}
}

// escaping puts a backslash before each of some characters, and writes lineEnd for a line feed.
func escaping(special, lineEnd string) func([]byte) []byte {
	return func(value []byte) []byte {
		text := make([]byte, 0, len(value)*5/4)
		for _, b := range value {
			switch {
			case b == '\n':
				text = append(text, lineEnd...)
			case strings.IndexByte(special, b) >= 0:
				text = append(text, '\\', b)
			default:
				text = append(text, b)
			}
		}
		return text
	}
}

func replacing(old, by string) func([]byte) []byte {
	return func(value []byte) []byte { return bytes.ReplaceAll(value, []byte(old), []byte(by)) }
}
