package secretfile

import (
	"bytes"
	"strings"

	"github.com/dsvault/dsv/internal/base/textfile"
)

// MaxEntries bounds what a file or a folder has, since each entry costs far more memory than its text.
const MaxEntries = 250_000

const tooManyEntries = "the file has more than 250,000 entries, the limit for one import: split it"

// checkEntries refuses a text with too many entries before it is parsed. The text may be malformed.
func checkEntries(text []byte, format Format) error {
	format = format.Syntax()
	if format == CSV { // Its reader counts the cells.
		return nil
	}
	kinds := delimitersOf[format]
	entries := 0
	for i := 0; i < len(text); i++ {
		if kinds != nil && strings.IndexByte(`"'/#`, text[i]) >= 0 {
			i += delimitedLength(text[i:], kinds) - 1
		} else if marksEntry(text[i:], format) {
			entries++
		}
		if entries > MaxEntries {
			return &Error{textfile.Line(text, i), tooManyEntries}
		}
	}
	return nil
}

// marksEntry reports whether a text begins with a sign of which each entry of the format needs one.
func marksEntry(text []byte, format Format) bool {
	switch format {
	case JSON:
		return strings.IndexByte(",[{", text[0]) >= 0
	case TOML:
		return strings.IndexByte("=,[", text[0]) >= 0
	case YAML:
		isIndicator := strings.IndexByte(":-?", text[0]) >= 0 && len(text) > 1 && isYAMLBlank(text[1:])
		return isIndicator || strings.IndexByte(",[{", text[0]) >= 0
	}
	return text[0] == '\n'
}

// isYAMLBlank reports whether a text begins with a space, or with any line end of YAML 1.1.
func isYAMLBlank(text []byte) bool {
	return bytes.IndexAny(text[:min(len(text), len("\u2028"))], " \t\r\n\u0085\u2028\u2029") == 0
}
