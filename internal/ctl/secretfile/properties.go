package secretfile

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const javaBlanks = " \t\f"

// readProperties reads as java.util.Properties does. The libraries for Go give no lines, and expand ${name}.
func readProperties(text []byte) (Content, error) {
	c := Content{LeavesOutEmpty: true}
	lines := strings.Split(strings.ReplaceAll(string(text), "\r", "\n"), "\n")
	documents := 1
	for i := 0; i < len(lines); i++ {
		number := i + 1
		line := strings.TrimLeft(lines[i], javaBlanks)
		if line == "#---" || line == "!---" {
			documents++
		}
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		var whole strings.Builder
		for continues(line) {
			whole.WriteString(line[:len(line)-1])
			line = ""
			if i++; i < len(lines) {
				line = strings.TrimLeft(lines[i], javaBlanks)
			}
		}
		whole.WriteString(line)
		if whole.Len() == 0 {
			continue
		}
		f, ok := property(whole.String())
		if !ok {
			return Content{}, &Error{number, `a \u lacks its four hexadecimal digits, or is only half of a character: write \\ for a backslash`}
		}
		f.Line = number
		c.Fields = append(c.Fields, f)
	}
	if documents == 1 { // Which of Spring's documents counts depends on the profile.
		c.keepLast()
	}
	return c, nil
}

// continues reports whether a line ends with an odd number of back-slashes.
func continues(line string) bool { return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 }

// property reads one logical line. It fails on a malformed \u.
func property(line string) (f Field, ok bool) {
	end := 0
	for ; end < len(line) && strings.IndexByte("=:"+javaBlanks, line[end]) < 0; end++ {
		if line[end] == '\\' {
			end++
		}
	}
	end = min(end, len(line))
	written := strings.TrimLeft(line[end:], javaBlanks)
	if strings.IndexAny(written, "=:") == 0 {
		written = strings.TrimLeft(written[1:], javaBlanks)
	}
	name, _, nameOK := unescapeJava(line[:end])
	value, dropped, valueOK := unescapeJava(written)
	f = Field{Path: pathOf(name), Value: value, HasPlaceholder: hasPlaceholder(value)}
	switch {
	case isCutPEM(value):
		f.Fault = `is only the first line of a key: end each of its lines with \n\`
	case dropped:
		f.Note = `has a backslash that does not begin a valid escape, which Java drops: \\ stands for one`
	case len(written) > 1 && strings.IndexAny(written, `"'`) == 0 && written[0] == written[len(written)-1]:
		f.Note = "is stored with its quotes, as Java reads it; --format env takes them off"
	case strings.Contains(written, " #"):
		f.Note = "is stored with its # and what follows, as Java reads it; --format env treats that as a comment"
	case strings.TrimRight(written, javaBlanks) != written:
		f.Note = "is stored with the spaces at its end, as Java reads it"
	}
	return f, nameOK && valueOK
}

// unescapeJava also reports whether it has dropped a back-slash that Java itself would not have written.
func unescapeJava(written string) (text string, dropped, ok bool) {
	var out strings.Builder
	for {
		plain, rest, _ := strings.Cut(written, `\`)
		out.WriteString(plain)
		if rest == "" {
			return out.String(), dropped, true
		}
		written = rest[1:]
		switch control := strings.IndexByte("tnrf", rest[0]); {
		case control >= 0:
			out.WriteByte("\t\n\r\f"[control])
		case rest[0] == 'u':
			var r rune
			if r, written, ok = javaCharacter(written); !ok {
				return "", false, false
			}
			out.WriteRune(r)
		default:
			dropped = dropped || strings.IndexByte(`\=:#! `, rest[0]) < 0
			out.WriteByte(rest[0])
		}
	}
}

// javaCharacter reads the digits behind a \u, and a second escape if the character takes two.
func javaCharacter(digits string) (r rune, rest string, ok bool) {
	unit := func(s string) (rune, string, bool) {
		if len(s) < 4 {
			return 0, "", false
		}
		n, err := strconv.ParseUint(s[:4], 16, 16)
		return rune(n), s[4:], err == nil
	}
	r, rest, ok = unit(digits)
	if !utf16.IsSurrogate(r) {
		return r, rest, ok
	}
	rest, escaped := strings.CutPrefix(rest, `\u`)
	low, rest, ok := unit(rest)
	r = utf16.DecodeRune(r, low)
	return r, rest, escaped && ok && r != utf8.RuneError
}

// fromLatin1 converts a file of properties that is not UTF-8, as Java's resource bundles do, and says so in a note.
func fromLatin1(text []byte) (converted []byte, note string) {
	line := 1
	for content := range bytes.Lines(text) {
		if !utf8.Valid(content) {
			break
		}
		line++
	}
	converted = make([]byte, 0, 2*len(text))
	for _, b := range text {
		converted = utf8.AppendRune(converted, rune(b))
	}
	return converted, fmt.Sprintf("line %d is not UTF-8, so the file is read as ISO 8859-1, as Java does. The values are stored in UTF-8", line)
}
