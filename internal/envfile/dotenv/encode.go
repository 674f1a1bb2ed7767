package dotenv

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"
)

// isSafeBare reports whether every reader takes b literally without quotes, including a shell that sources the file.
// After export, a shell also expands braces and patterns.
// zsh replaces "=ls" with the path of that command, also after a colon.
func isSafeBare(b []byte, export bool) bool {
	const patterns = "*?!{}[]"
	if !utf8.Valid(b) || bytes.HasPrefix(b, []byte("=")) || bytes.Contains(b, []byte(":=")) || export && bytes.ContainsAny(b, patterns) {
		return false
	}
	return !bytes.ContainsFunc(b, func(r rune) bool {
		if r < utf8.RuneSelf {
			return !wordByte(byte(r)) && !strings.ContainsRune("./:@%+,=^-"+patterns, r)
		}
		return unicode.IsSpace(r) || !unicode.IsGraphic(r)
	})
}

// isSafeOutsideShell is like isSafeBare for readers other than shells, to which an unquoted back-slash
// is an ordinary character.
func isSafeOutsideShell(b []byte, export bool) bool {
	return isSafeBare(bytes.ReplaceAll(b, []byte{'\\'}, nil), export)
}

// append appends b, escaped for the quoting f. The active parts of b in keep stay as they are.
// It returns false if the quoting cannot hold b.
func (d *dialect) append(dst, b []byte, f quoting, keep []span, crlf bool) ([]byte, bool) {
	if d.raw {
		if f.quote != 0 && (bytes.IndexByte(b, f.quote) >= 0 || bytes.HasSuffix(b, []byte{'\\'}) || f.quote == '"' && bytes.IndexByte(b, '\\') >= 0) {
			return dst, false
		}
		if d == next {
			b = bytes.ReplaceAll(b, []byte{'$'}, []byte(`\$`))
			defer clear(b)
		}
		return append(dst, b...), true
	}
	if f.clean && (!bytes.Contains(b, []byte{'\n'}) || bytes.ContainsAny(b, d.escapes+"\r")) {
		return dst, false
	}
	if f.quote == '\'' && (len(keep) > 0 || bytes.IndexByte(b, '\'') >= 0 || d.foldsCRLF && bytes.IndexByte(b, '\r') >= 0) {
		return dst, false
	}
	kept := 0
	for i, c := range b {
		for kept < len(keep) && keep[kept].to <= i {
			kept++
		}
		switch active := kept < len(keep) && keep[kept].from <= i; {
		case f.quote == '"' && !f.clean && d.lineEnd && c == '\n':
			dst = append(dst, `\n`...)
		case f.quote == '"' && d.lineEnd && c == '\r':
			dst = append(dst, `\r`...)
		case f.quote == '"' && !active && strings.IndexByte(d.escapes, c) >= 0:
			if d == sh && len(dst) > 0 && dst[len(dst)-1] >= utf8.RuneSelf { // in GBK or Big5 that byte and the back-slash are one character
				dst = append(dst, `""`...)
			}
			dst = append(dst, '\\', c)
		case f.quote != 0 && c == '\n' && d.foldsCRLF && crlf:
			dst = append(dst, "\r\n"...)
		default:
			dst = append(dst, c)
		}
	}
	return dst, true
}
