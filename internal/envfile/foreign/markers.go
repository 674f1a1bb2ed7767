package foreign

import (
	"bytes"
	"regexp"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// marker is a variable with which a tool signs its .env files. It outlasts the changes of that tool's ciphertext.
type marker struct {
	name string // the beginning of the variable's name
	line func() *regexp.Regexp
}

func newMarker(name, rest string) marker {
	return marker{name, lazy.Regexp(`^[\s\x{feff}]*(?:export\s+)?` + name + rest + `\s*=\s*\S`)}
}

func (m marker) isIn(file []byte) bool {
	for line := range bytes.Lines(file) {
		if bytes.Contains(line, []byte(m.name)) && m.line().Match(line) {
			return true
		}
	}
	return false
}

var (
	// sopsChecksum is removed when the file is decrypted.
	sopsChecksum = newMarker("sops_mac", "")
	// dotenvxPublicKey stays when the file is decrypted, so beside it only a value like prefixedBase64 is ciphertext.
	dotenvxPublicKey = newMarker("DOTENV_PUBLIC_KEY", `\w*`)

	// prefixedBase64 matches a label followed by at least a public key, a nonce and a tag.
	prefixedBase64 = lazy.Regexp(`^[A-Za-z][\w.:+/-]*[:-](?:` + b64 + `{4}){30,}(?:` + b64 + `{2}==|` + b64 + `{3}=)?$`)
)

// resolvedByDotenvx matches the values that dotenvx replaces when it loads a file.
var resolvedByDotenvx = lazy.Regexp(`^(?:encrypted:|` + dotenvxPrefix + `|op://|bw://)`)

// IsResolvedByDotenvx reports whether dotenvx would decrypt a value or look it up, and pass on something else.
func IsResolvedByDotenvx(value []byte) bool { return resolvedByDotenvx().Match(value) }
