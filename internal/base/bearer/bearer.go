// Package bearer gets the OAuth 2.0 access tokens with which a process logs in to Kafka: from a file that another
// program renews, or from a provider by the client credentials grant.
package bearer

import (
	"fmt"
	"os"
	"strings"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/base/tokenfile"
)

// maxToken is the size of the largest token in bytes.
const maxToken = 64 << 10

// File is a file with a token.
type File struct {
	Path string
	last tokenfile.Last
}

// Read returns the token in the file, or the last JWT while the next is being written. It ignores the file's mode,
// which the platform chooses.
func (f *File) Read() (string, error) {
	path := f.Path
	info, err := os.Stat(path)
	if err != nil {
		return "", fmt.Errorf("the token file cannot be read: %w", err)
	}
	if !info.Mode().IsRegular() || info.Size() > maxToken {
		return "", fmt.Errorf("token file %s is not a file of at most %d bytes", path, maxToken)
	}
	text, err := textfile.Read(path)
	if err != nil {
		return "", fmt.Errorf("the token file cannot be read: %w", err)
	}
	token := f.last.Choose(strings.TrimSpace(string(text)))
	if !wellFormed(token) {
		return "", fmt.Errorf("token file %s must hold one token, and nothing else", path)
	}
	return token, nil
}

// wellFormed reports whether token is one word of printable ASCII. Anything else could add fields to a SASL message.
func wellFormed(token string) bool {
	unprintable := func(r rune) bool { return r <= ' ' || r > '~' }
	return token != "" && len(token) <= maxToken && !strings.ContainsFunc(token, unprintable)
}
