package render

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

var propertiesLanguage = language{
	name: "Java", files: extension(`properties`), filters: []dotenv.Filter{dotenv.Properties}, scan: scanProperties,
}

var (
	propertyKey  = regexp.MustCompile(`^(?:\\.|[^\s=:\\])*[ \t\f]*([=:]?)[ \t\f]*`)
	springKey    = regexp.MustCompile(`(?m)^spring\.`)
	continuation = regexp.MustCompile(`\\(\r\n?|\n)[ \t\f]*`)
)

func scanProperties(s *scan, h hints) error {
	spring := h.isNamed(springFiles) || springKey.MatchString(s.text)
	for rest := s.text; rest != ""; {
		rest = strings.TrimLeft(rest, blanks+"\f")
		isComment := strings.HasPrefix(rest, "#") || strings.HasPrefix(rest, "!")
		line := logicalLine(rest, !isComment)
		rest = rest[len(line):]
		if isComment {
			s.addComment(line, "")
		} else if hasMarker(line) {
			line = continuation.ReplaceAllString(line, "")
			key := propertyKey.FindStringSubmatch(line)
			value, separated := line[len(key[0]):], key[1] != ""
			s.fields = append(s.fields, &field{
				text: value, bare: bareIfWhole(value), expands: bracedVariable, spring: spring,
				write: func(all substitutions) string { return writeProperties(all, separated) },
			})
		}
	}
	return nil
}

// logicalLine returns the first line of a text without its end. A backslash joins the next line to it, if continues is set.
func logicalLine(text string, continues bool) string {
	for at := 0; at < len(text); at++ {
		switch {
		case text[at] == '\n', text[at] == '\r':
			return text[:at]
		case continues && strings.HasPrefix(text[at:], "\\\r\n"):
			at += 2
		case continues && text[at] == '\\':
			at++
		}
	}
	return text
}

var propertyEscapes = map[rune]string{'\\': `\\`, '\n': `\n`, '\r': `\r`, '\t': `\t`, '\f': `\f`}

// writeProperties writes ASCII only, because some programs read these files as ISO 8859-1 and others as UTF-8.
// Unless = or : has separated the key, a value must not begin with one.
func writeProperties(all substitutions, separated bool) string {
	for _, f := range all {
		if !utf8.ValidString(f.intended) {
			return cannotHold("a properties file")
		}
		var out strings.Builder
		for at, r := range f.intended {
			atEdge := (at == 0 || at == len(f.intended)-1) && !f.needsNoEscape
			switch {
			case propertyEscapes[r] != "":
				out.WriteString(propertyEscapes[r])
			case at == 0 && !separated && (r == '=' || r == ':'):
				out.WriteString(`\` + string(r))
			case r < ' ', r > '~', r == ' ' && atEdge:
				for _, unit := range utf16.AppendRune(nil, r) {
					fmt.Fprintf(&out, `\u%04X`, unit)
				}
			default:
				out.WriteRune(r)
			}
		}
		f.written = out.String()
	}
	return ""
}
