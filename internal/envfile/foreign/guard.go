package foreign

import (
	"bytes"
	"encoding/json/jsontext"
	"path"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/textfile"
)

// Guard keeps another tool's ciphertext, or a reference into another vault, from being taken for the secret.
// The zero Guard makes no exception.
type Guard struct {
	Allow   bool     // take all values as they are
	Allowed []string // names or patterns of the values to take as they are

	inDotenvx bool // the values come from a file that has the public key of dotenvx
}

// Allows reports whether the user has said that the value of KEY or sub/namespace:KEY is meant as it is.
func (g Guard) Allows(name string) bool { return g.Allow || g.Names(name) }

// Names reports whether a pattern of Allowed matches a name or its key.
func (g Guard) Names(name string) bool {
	key := name[strings.LastIndexByte(name, ':')+1:]
	return slices.ContainsFunc(g.Allowed, func(pattern string) bool {
		isName, _ := path.Match(pattern, name) // A malformed pattern allows nothing.
		isKey, _ := path.Match(pattern, key)
		return isName || isKey
	})
}

// AllowAdvice ends a fault that [Guard.Allows] lifts.
const AllowAdvice = "If it is meant as it is, name it with --allow"

// CheckFile refuses a file of names and values that is encrypted as a whole. Unless all values are allowed, a sops file
// counts as such: its metadata would be taken for secrets, and a change in place would break its checksum.
func (g Guard) CheckFile(name string, text []byte) error {
	text = textfile.Decode(text)
	if !g.Allow && (sops.hasValueIn("", text) || sopsChecksum.isIn(text)) {
		return sops.refusal(name)
	}
	for _, e := range encryptions {
		if e.isFile(text) || e.beginsAsValue(text) {
			return e.refusal(name)
		}
	}
	return nil
}

// Within returns the guard for the values of a file, whose markers may show which tool has written it.
func (g Guard) Within(file []byte) Guard {
	g.inDotenvx = dotenvxPublicKey.isIn(file)
	return g
}

// Fault returns why a value must not be taken for a secret, or "" if it may be. It continues a sentence about name.
func (g Guard) Fault(name string, value []byte) string {
	if detail := g.notTheSecret(name, value); detail != "" && !g.Allows(name) {
		return detail + ". " + AllowAdvice
	}
	return ""
}

// notTheSecret says why a value, or a field of it, only stands for a secret. Otherwise it returns "".
func (g Guard) notTheSecret(name string, value []byte) string {
	if e := encryptionOf(name, value); e != nil {
		return e.describe()
	}
	text := bytes.TrimSpace(textfile.Decode(value))
	if g.inDotenvx && !strings.HasPrefix(name, dotenvxPublicKey.name) && prefixedBase64().Match(text) {
		return dotenvx.describe()
	}
	if vault := vaultOf(name, text); vault != "" {
		return "is only a reference into " + vault + ", which DSV does not follow. Get the secret from there"
	}
	if detail := g.notTheSecretInJSON(text); detail != "" {
		return "has a field that " + strings.TrimPrefix(detail, "has a field that ")
	}
	return ""
}

// notTheSecretInJSON is notTheSecret for the strings of a JSON object or list. Any other text has none.
func (g Guard) notTheSecretInJSON(text []byte) string {
	isContainer := len(text) > 0 && (text[0] == '{' || text[0] == '[')
	if !isContainer {
		return ""
	}
	decoder := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true))
	for {
		token, err := decoder.ReadToken()
		if err != nil {
			return ""
		}
		if token.Kind() != '"' {
			continue
		}
		if detail := g.notTheSecret("", []byte(token.String())); detail != "" {
			return detail
		}
	}
}
