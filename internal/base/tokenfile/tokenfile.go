// Package tokenfile bridges the moment in which another program rewrites a file with a JWT.
package tokenfile

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"sync"
	"time"
)

// Last remembers the last whole JWT of a file. The zero value is ready.
type Last struct {
	mu  sync.Mutex
	jwt string
}

// Choose returns the text that was just read from the file. If that is only the beginning of a JWT, or nothing, it
// returns the last whole one instead, unless that has expired.
func (l *Last) Choose(text string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isPart(text, l.jwt) && time.Now().Before(end(l.jwt)) {
		return l.jwt
	}
	l.jwt = text
	return text
}

// shortestSignature is the length in base64 of a signature by ES256 or EdDSA. Those of other public keys are longer.
const shortestSignature = 86

// isPart reports whether text is the beginning of a JWT that succeeds last. Under one header, all signatures have one length.
func isPart(text, last string) bool {
	parts, before := strings.Split(text, "."), strings.Split(last, ".")
	switch {
	case len(before) != 3 || len(parts) > 3:
		return false
	case len(parts) < 3:
		return strings.HasPrefix(text, "ey") || strings.HasPrefix(last, text)
	case parts[0] == before[0]:
		return len(parts[2]) < len(before[2])
	}
	return len(parts[2]) < min(shortestSignature, len(before[2]))
}

// end returns when a JWT of three parts expires, by its own word.
func end(jwt string) time.Time {
	var claims struct{ Exp float64 }
	payload, _ := base64.RawURLEncoding.DecodeString(strings.Split(jwt, ".")[1])
	_ = json.Unmarshal(payload, &claims) // What has no end that can be read counts as expired.
	return time.Unix(int64(claims.Exp), 0)
}
