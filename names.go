package dsv

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Limits of names. Sizes are bytes of the stored spelling, in which %XX takes three.
const (
	MaxDepth     = 32  // segments of a namespace
	MaxNamespace = 519 // a namespace, with its slashes
	MaxName      = 255 // a key, or one segment of a namespace
)

// Limits of the names that every release stores. A name beyond them is extended: see [Namespace.Extended].
const (
	MaxSegments = 8   // segments of a namespace
	MaxSegment  = 64  // one segment of a namespace
	MaxKey      = 128 // a key
)

// Namespace is a well-formed namespace: segments joined by "/", each spelled as by [EscapeSegment].
// The zero value is no namespace.
type Namespace struct{ s string }

// ParseNamespace returns the namespace s names, or a KindInvalid error that
// names the field "namespace".
func ParseNamespace(s string) (Namespace, error) {
	switch {
	case s == "":
		return Namespace{}, Invalid("namespace", `is empty: use segments of [A-Za-z0-9._-] joined by "/"`)
	case len(s) > MaxNamespace:
		return Namespace{}, Invalid("namespace", fmt.Sprintf("is longer than %d characters", MaxNamespace))
	case strings.Count(s, "/") >= MaxDepth:
		return Namespace{}, Invalid("namespace", fmt.Sprintf("has more than %d segments", MaxDepth))
	}
	for segment := range strings.SplitSeq(s, "/") {
		switch {
		case segment == "":
			return Namespace{}, Invalid("namespace", "has an empty segment")
		case len(segment) > MaxName:
			return Namespace{}, Invalid("namespace", fmt.Sprintf("has a segment of more than %d characters", MaxName))
		case isDots(segment):
			return Namespace{}, Invalid("namespace", `has a segment "." or ".."`)
		}
		if err := checkSpelling("namespace", segment, EscapeSegment); err != nil {
			return Namespace{}, err
		}
	}
	return Namespace{s}, nil
}

func (n Namespace) String() string { return n.s }

// MarshalText is String.
func (n Namespace) MarshalText() ([]byte, error) { return []byte(n.s), nil }

// UnmarshalText is ParseNamespace.
func (n *Namespace) UnmarshalText(text []byte) (err error) {
	*n, err = ParseNamespace(string(text))
	return err
}

// IsZero reports whether n is the zero value.
func (n Namespace) IsZero() bool { return n.s == "" }

// Extended reports whether n has a %XX, or exceeds MaxSegments or MaxSegment.
func (n Namespace) Extended() bool {
	for segment := range strings.SplitSeq(n.s, "/") {
		if len(segment) > MaxSegment {
			return true
		}
	}
	return strings.Count(n.s, "/") >= MaxSegments || strings.Contains(n.s, "%")
}

// LiesUnder reports whether a namespace is the prefix itself or lies below it, in whole segments: "a/b" lies under "a",
// and "ab" does not. Everything lies under "". Both are spelled as by [Namespace.String], with no slash at either end.
func LiesUnder(namespace, prefix string) bool {
	rest, begins := strings.CutPrefix(namespace, prefix)
	return begins && (prefix == "" || rest == "" || rest[0] == '/')
}

// Key is a well-formed key inside a namespace, spelled as by [EscapeKey]. The zero value is no key.
type Key struct{ s string }

// ParseKey returns the key s names, or a KindInvalid error that names the
// field "key".
func ParseKey(s string) (Key, error) {
	switch {
	case s == "":
		return Key{}, Invalid("key", fmt.Sprintf("is empty: use 1 to %d characters of [A-Za-z0-9._-]", MaxName))
	case len(s) > MaxName:
		return Key{}, Invalid("key", fmt.Sprintf("is longer than %d characters", MaxName))
	case s[0] == '.':
		return Key{}, Invalid("key", `begins with "."`)
	case isDots(Unescape(s)):
		return Key{}, Invalid("key", `is "." or ".."`)
	}
	if err := checkSpelling("key", s, EscapeKey); err != nil {
		return Key{}, err
	}
	return Key{s}, nil
}

func (k Key) String() string { return k.s }

// MarshalText is String.
func (k Key) MarshalText() ([]byte, error) { return []byte(k.s), nil }

// UnmarshalText is ParseKey.
func (k *Key) UnmarshalText(text []byte) (err error) {
	*k, err = ParseKey(string(text))
	return err
}

// IsZero reports whether k is the zero value.
func (k Key) IsZero() bool { return k.s == "" }

// Extended reports whether k has a %XX, or exceeds MaxKey. See [Namespace.Extended].
func (k Key) Extended() bool { return len(k.s) > MaxKey || strings.Contains(k.s, "%") }

// Path names one secret.
type Path struct {
	NS  Namespace
	Key Key
}

// ParsePath parses both halves.
func ParsePath(ns, key string) (Path, error) {
	n, err1 := ParseNamespace(ns)
	k, err2 := ParseKey(key)
	if err := cmp.Or(err1, err2); err != nil {
		return Path{}, err
	}
	return Path{n, k}, nil
}

func (p Path) String() string { return p.NS.s + ":" + p.Key.s }

// MarshalText is String, so a line of a log names both halves.
func (p Path) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// Extended reports whether the namespace or the key is extended.
func (p Path) Extended() bool { return p.NS.Extended() || p.Key.Extended() }

// EscapeSegment spells any text as a segment of a namespace: each byte outside [A-Za-z0-9._-] becomes %XX,
// in capitals. A slash stays, so the text may also be a whole namespace.
func EscapeSegment(text string) string {
	needsEscape := func(r rune) bool { return !inAlphabet(r) && r != '/' }
	if !strings.ContainsFunc(text, needsEscape) {
		return text
	}
	var name []byte
	for _, b := range []byte(text) {
		if needsEscape(rune(b)) {
			name = fmt.Appendf(name, "%%%02X", b)
		} else {
			name = append(name, b)
		}
	}
	return string(name)
}

// EscapeKey is EscapeSegment for a key, in which a leading "." becomes %2E too.
func EscapeKey(text string) string {
	if rest, dotted := strings.CutPrefix(text, "."); dotted {
		return "%2E" + EscapeSegment(rest)
	}
	return EscapeSegment(text)
}

// Unescape returns the text that a namespace or a key spells. It returns a malformed name unchanged.
func Unescape(name string) string {
	text, err := url.PathUnescape(name)
	if err != nil {
		return name
	}
	return text
}

// checkSpelling refuses a key or a segment unless escape would write it. So no text has two names.
func checkSpelling(field, name string, escape func(string) string) error {
	if at := strings.IndexFunc(name, func(r rune) bool { return !inAlphabet(r) && r != '%' }); at >= 0 {
		if mistake := likelyMistake(field, name, at); mistake != "" {
			return Invalid(field, "is not valid: "+mistake)
		}
		_, size := utf8.DecodeRuneInString(name[at:])
		return Invalid(field, "has a character that must be escaped: write it as %XX, here "+EscapeSegment(name[at:at+size]))
	}
	if strings.Contains(name, "%") && escape(Unescape(name)) != name {
		return Invalid(field, "has an invalid escape: write %XX in capitals, and only for bytes outside [A-Za-z0-9._/-]")
	}
	return nil
}

// likelyMistake explains the character at an offset if it is seldom meant as a part of a name, and otherwise returns "".
// An escape would only turn such a mistake into another name.
func likelyMistake(field, name string, at int) string {
	r, size := utf8.DecodeRuneInString(name[at:])
	rest := name[at+size:]
	isKey := field == "key"
	switch {
	case r == '=' && isKey:
		return `a key cannot include "=" and a value. To store one, run dsvctl secret put KEY and type the value`
	case r == '#' && isKey:
		return `a field cannot be named with "#" here. Give it separately, as with --field`
	case r == '@' && isKey && rest != "" && strings.Trim(rest, "-0123456789") == "":
		return `a version cannot be named with "@" here. Give it separately, as with --version`
	case r == '/':
		return `"/" is allowed only in the namespace, as in shop/tls:cert.pem`
	case r == ':' && !isKey:
		return `":" begins a key, and only a namespace is expected here`
	case r == ',':
		return `"," makes a list, and only one ` + field + " is expected here"
	case r == '*':
		return `"*" makes a pattern, and only a name is expected here`
	case r == '$' || r == '{':
		return fmt.Sprintf(`"%c" begins a variable that was not expanded`, r)
	case r == '\\' && !isKey:
		return `segments are joined by "/"`
	case (r == '"' || r == '\'') && at == 0:
		return "remove the quotes"
	case unicode.IsSpace(r) && (at == 0 || strings.TrimSpace(rest) == ""):
		return "remove the space or line end beside the name"
	}
	return ""
}

func inAlphabet(r rune) bool {
	letter := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z'
	return letter || '0' <= r && r <= '9' || r == '.' || r == '_' || r == '-'
}

// isDots reports whether a name is one of the two that clients and proxies remove from a URL.
func isDots(name string) bool { return name == "." || name == ".." }

// EndToEndPrefix begins the text of an end-to-end token. A client never sends such a token, but proves to each node
// that it has it.
const EndToEndPrefix = "e2e."

// MaxProtected is how many protected prefixes a cluster can have.
const MaxProtected = 64

// Protected lists the prefixes under which only end-to-end callers reach secrets. Each is a namespace, and covers all
// below it in whole segments. The prefix "" covers every namespace.
type Protected []string

// Covers reports whether a namespace is protected. For "" it reports whether all are.
func (p Protected) Covers(namespace string) bool {
	return slices.ContainsFunc(p, func(prefix string) bool { return LiesUnder(namespace, prefix) })
}

// Touching returns the prefixes that protect anything in or below a namespace, where "" stands for all namespaces.
func (p Protected) Touching(tree string) (touching Protected) {
	for _, prefix := range p {
		if LiesUnder(tree, prefix) || LiesUnder(prefix, tree) {
			touching = append(touching, prefix)
		}
	}
	return touching
}

// With returns the shortest sorted list that covers all that p and the prefixes cover.
func (p Protected) With(prefixes ...string) (joined Protected) {
	for _, prefix := range slices.Sorted(slices.Values(slices.Concat(p, prefixes))) {
		if !joined.Covers(prefix) {
			joined = append(joined, prefix)
		}
	}
	return joined
}

// String lists the prefixes for display, with / for the one that covers all.
func (p Protected) String() string {
	names := make([]string, len(p))
	for i, prefix := range p {
		names[i] = cmp.Or(prefix, "/")
	}
	return strings.Join(names, ", ")
}
