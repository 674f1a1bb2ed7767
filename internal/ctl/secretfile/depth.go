package secretfile

import (
	"bytes"

	"github.com/dsvault/dsv/internal/base/textfile"
)

// maxNesting bounds the recursion and the memory of the parsers.
const maxNesting = 1000

// delimiters describes how one kind of string or comment begins and ends.
type delimiters struct {
	open, close string
	escapes     bool
}

// delimitersOf has the delimiters of each format, with the longer of two similar ones first.
// YAML is missing because its parser bounds the depth by itself.
var delimitersOf = map[Format][]delimiters{
	JSON: {{`"`, `"`, true}, {"//", "\n", false}, {"/*", "*/", false}},
	TOML: {{`"""`, `"""`, true}, {"'''", "'''", false}, {`"`, `"`, true}, {"'", "'", false}, {"#", "\n", false}},
}

// checkDepth counts the brackets, and the dots of a key, outside strings and comments. The text may be cut off or malformed.
func checkDepth(text []byte, format Format) error {
	kinds, isNested := delimitersOf[format.Syntax()]
	if !isNested {
		return nil
	}
	brackets, dots := 0, 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"', '\'', '/', '#':
			i += delimitedLength(text[i:], kinds) - 1
		case '[', '{':
			brackets++
		case ']', '}':
			brackets--
		case '.':
			dots++
		case '=', ',', '\n':
			dots = 0
		}
		if brackets+dots > maxNesting {
			return &Error{textfile.Line(text, i), tooDeep}
		}
	}
	return nil
}

// delimitedLength returns the length of the string or comment with which a text begins, without a line end that closes it.
// It returns 1 if there is none.
func delimitedLength(text []byte, kinds []delimiters) int {
	for _, e := range kinds {
		if !bytes.HasPrefix(text, []byte(e.open)) {
			continue
		}
		for i := len(e.open); i < len(text); i++ {
			switch {
			case e.escapes && text[i] == '\\':
				i++
			case text[i] != e.close[0] || !bytes.HasPrefix(text[i:], []byte(e.close)):
			case e.close == "\n":
				return i
			case len(e.close) == 3: // Up to two more quotes belong to such a string.
				return len(text) - len(bytes.TrimLeft(text[i:], e.close))
			default:
				return i + len(e.close)
			}
		}
		return len(text)
	}
	return 1
}
