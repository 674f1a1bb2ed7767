// Package tokenfile covers the moment in which another program rewrites a file with a JWT, so that a reader never uses
// a partial one.
package tokenfile

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"sync"
	"time"
)

// Last remembers the last complete JWT of a file. The zero value is ready.
type Last struct {
	mu  sync.Mutex
	jwt string
}

// Choose returns the text that was just read from the file. If that is only the beginning of a JWT, or nothing, it
// returns the last complete one instead, unless that has expired.
func (l *Last) Choose(text string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isTruncated(text, l.jwt) && time.Now().Before(expiry(l.jwt)) {
		return l.jwt
	}
	l.jwt = text
	return text
}

// shortestSignature is the length in base64 of a signature by ES256 or EdDSA. Those of other public keys are longer.
const shortestSignature = 86

// isTruncated reports whether text is only the beginning of the JWT that replaces last. With the same header, all
// signatures have the same length.
func isTruncated(text, last string) bool {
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

// expiry returns the unverified exp claim of a JWT of three parts.
func expiry(jwt string) time.Time {
	var claims struct{ Exp float64 }
	payload, _ := base64.RawURLEncoding.DecodeString(strings.Split(jwt, ".")[1])
	_ = json.Unmarshal(payload, &claims) // A JWT without a readable expiry counts as expired.
	return time.Unix(int64(claims.Exp), 0)
}
