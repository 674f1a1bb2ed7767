package dotenv

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// parsedValue is a value as a reader parses it: its bytes, and its active parts, which are sorted and do not overlap.
type parsedValue struct {
	value  []byte
	active []span
}

// decode decodes raw, the text inside the given quotes.
// candidates are the offsets in the value of each $ and back-tick that is neither escaped nor quoted.
func (g grammar) decode(raw []byte, quote byte) (value []byte, candidates []int) {
	value = make([]byte, 0, len(raw))
	for i := 0; i < len(raw); i++ {
		c := raw[i]
		next := byte(0)
		if i+1 < len(raw) {
			next = raw[i+1]
		}
		switch {
		case quote != 0 && c == '\r' && next == '\n' && !g.keepsCR:
			continue
		case quote == '\'':
			if g.singleEscape && c == '\\' && next == '\'' {
				continue
			}
		case quote == '"' && c == '\\':
			if strings.IndexByte(g.escapes, next) >= 0 {
				c = cmp.Or(controls[next], next)
				i++
			}
		case c == '\\' && next == '$' && g.bareDollar:
			c = '$'
			i++
		case c == '$' && next == '$' && g.dollarPair:
			i++
		case c == '$' || c == '`' && !g.noTicks:
			candidates = append(candidates, len(value))
		}
		value = append(value, c)
	}
	return value, candidates
}

// controls are the bytes that stand for a control character after a back-slash. Others stand for themselves.
var controls = map[byte]byte{'a': '\a', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

func (g grammar) read(raw []byte, quote byte) parsedValue {
	value, candidates := g.decode(raw, quote)
	return parsedValue{value, expansions(value, candidates)}
}

// expansions returns the parts of value that some reader would expand, given the offsets of each unprotected $ and
// back-tick. If only a shell could find the end of an expansion (commands, quotes inside braces), it extends to
// the end of the value.
func expansions(value []byte, candidates []int) []span {
	var out []span
	behind := 0
	for _, at := range candidates {
		if at < behind {
			continue
		}
		if end := expansionEnd(value, at); end > at {
			out = append(out, span{at, end})
			behind = end
		}
	}
	return out
}

const wordBytes = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

// expansionEnd returns the end of the expansion that begins with the $ or back-tick at i.
// It returns i if no reader expands that $.
func expansionEnd(b []byte, i int) int {
	if b[i] == '`' {
		return len(b)
	}
	if i+1 >= len(b) {
		return i
	}
	switch c := b[i+1]; {
	case c == '(' || c == '[':
		return len(b)
	case c == '{': // only a plain ${...} ends with its }
		if rest := bytes.TrimLeft(b[i+2:], wordBytes+":-+?=.,/@%^ "); bytes.HasPrefix(rest, []byte("}")) {
			return len(b) - len(rest) + 1
		}
		return len(b)
	case wordByte(c):
		return len(b) - len(bytes.TrimLeft(b[i+1:], wordBytes))
	case strings.IndexByte("!@#*?$-", c) >= 0:
		return i + 2
	}
	return i
}

// passwordHash matches the start of a password hash, like $2b$12$…, $argon2id$… or Django's pbkdf2_sha256$…. Each $ in
// it is literal, whatever follows.
var passwordHash = lazy.Regexp(`(^|[^\w$])((pbkdf2_sha\d+|bcrypt_sha256|argon2|scrypt)\$|\$(1|2[abxy]?|5|6|7|y|gy|md5|sha1|apr1|P|H|S|scrypt|argon2[a-z]*|bcrypt[a-z0-9-]*|pbkdf2[a-z0-9-]*)\$)`)

// expands reports whether some reader expands a part of the value. A password hash does not count.
func (r parsedValue) expands() bool {
	if len(r.active) == 0 {
		return false
	}
	m := passwordHash().FindIndex(r.value)
	return m == nil || r.active[0].from < m[0]
}
