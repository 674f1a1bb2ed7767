package rotate

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
)

var (
	urlStart = lazy.Regexp(`^[a-zA-Z][a-zA-Z0-9+.:-]*://`)
	// keyValuePattern matches a name with a value, as in YAML, a .env file or a connection string, but not
	// the padding of base64.
	keyValuePattern = lazy.Regexp(`(^|[;\s])[\w.-]+ *[:=] *[^=\s]`)
)

// refuseStructure fails if the readers of a value expect more of it than random characters.
func (s PasswordFormat) refuseStructure(value dsv.Secret) error {
	isForeign := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune(s.Symbols, r)
	}
	mayBeGenerated := value.Len() == s.Length && !bytes.ContainsFunc(value.Reveal(), isForeign)
	if structure := structureOf(value.Reveal()); structure != "" && !mayBeGenerated {
		return fmt.Errorf("it %s, which a random value would replace: rotate another secret, or first put a plain value", structure)
	}
	return nil
}

// structureOf returns words such as "has fields", or "" for a plain value.
func structureOf(value []byte) string {
	text := bytes.TrimSpace(bytes.TrimPrefix(value, []byte("\ufeff")))
	switch {
	case len(text) == 0, !utf8.Valid(text):
		return ""
	case bytes.Contains(text, []byte("-----BEGIN ")):
		return "has a key or a certificate"
	case text[0] == '[' && json.Valid(text):
		return "is a JSON list"
	case text[0] == '<' && (bytes.Contains(text, []byte("</")) || bytes.HasSuffix(text, []byte("/>"))):
		return "is XML"
	case urlStart().Match(text):
		return "is a URL"
	case text[0] == '{' && json.Valid(text), len(keyValuePattern().FindAllIndex(text, 2)) == 2:
		return "has fields"
	}
	return ""
}
