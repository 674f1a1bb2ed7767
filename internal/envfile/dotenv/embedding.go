package dotenv

import (
	"bytes"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
)

// safeInText matches a secret that may be embedded in other text: it has only characters that no program treats specially.
// Otherwise whoever may write that secret could change the rest: a host, another parameter, a command.
var safeInText = regexp.MustCompile(`^\w[\w.-]*$`)

// FitsAnywhere reports whether a value is safe to embed in any text.
func FitsAnywhere(value []byte) bool { return safeInText.Match(value) }

// urlencode() accepts any other secret too, but only as a whole part of a URL that programs decode: a user, a password,
// a parameter or, in http, a segment of the path.
var (
	inURL = lazy.Regexp(`^(?i:` + // NUL stands for that secret, and x for other secrets and variables.
		`[a-z][a-z0-9+.-]*://(\x00(:[^/?#@]*)?|[^/?#:]*:\x00)@[^/?#@(]*([/?#].*)?|` +
		`[a-z][a-z0-9+.-]*://[^?#]+\?([^#]*&)?[^&=#]+=\x00([&#].*)?|` +
		`https?://[^/?#]+/([^?#]*/)?\x00([/?#].*)?)$`)
	dotSegment = regexp.MustCompile(`(^|[/\\])\.+([/\\]|$)`) // No escape makes that harmless in a path.

	// anyVariable matches a variable in any form that some program expands, in any quotes.
	anyVariable = regexp.MustCompile(`\$(?:\{((\w+)[\w.-]*)[^${}]*\}?|(\w+))`)
)

// A value that is longer than maxURL is not treated as a URL.
const maxURL = 64 << 10

func (f *File) fitsURL(secret, value []byte, at span) bool {
	if len(secret) == 0 || !utf8.Valid(secret) || dotSegment.Match(secret) || len(value) > maxURL {
		return false
	}
	f.meter.charge(value, "$")
	shape := anyVariable.ReplaceAllString(f.withBaseURL(value[:at.from]), "x") + "\x00" + anyVariable.ReplaceAllString(string(value[at.to:]), "x")
	return !strings.ContainsAny(shape, " \t\r\n\"'`<>\\;|") && inURL().MatchString(shape)
}

// withBaseURL returns text with its leading variable expanded, as in ${API_URL}/x, if exactly one line sets that variable.
func (f *File) withBaseURL(text []byte) string {
	m := anyVariable.FindSubmatch(text)
	if m == nil || !bytes.HasPrefix(text, m[0]) {
		return string(text)
	}
	lines := f.names[string(m[1])+string(m[3])]
	if len(lines) != 1 || lines[0].value.to-lines[0].value.from > maxURL {
		return string(text)
	}
	first, _ := lines[0].fill(f, func(int) []byte { return []byte{'x'} })
	return string(first.value) + string(text[len(m[0]):])
}

// embeddingFaults returns a fault for each line in which a secret, directly or through a variable, is not safe to embed
// in the surrounding text.
func (f *File) embeddingFaults(lookup func(Ref) (dsv.Secret, bool)) (faults []dsv.Fault) {
	type use struct {
		item  int
		value []byte
		at    span // of the variable in value
	}
	uses := map[string][]use{}     // by variable
	unsafeRefs := map[string]Ref{} // by name: a secret in its value that is not safe in any text
	advice := map[int]string{}     // by item
	var next []string
	spread := func(name string, r Ref) {
		if _, known := unsafeRefs[name]; !known {
			unsafeRefs[name] = r
			next = append(next, name)
		}
	}
	for i, it := range f.items {
		if it.nameOnly || it.literal {
			continue
		}
		read, at := it.fill(f, func(int) []byte { return []byte{'x'} })
		for n, r := range it.refs {
			v, _ := lookup(r)
			plain := r.AsFile || safeInText.Match(v.Reveal()) // The writer of a secret cannot choose the path of its file.
			fits := plain && !r.Encoded || r.Encoded && f.fitsURL(v.Reveal(), read.value, at[n])
			if !fits && !it.isSingleRef() && (r.Filter == "" || !f.fitsFiltered(r, read.value, at, it.refs, at[n])) {
				advice[i] = r.embeddingAdvice(it.name, v.Reveal(), f.fitsURL(v.Reveal(), read.value, at[n]))
			}
			if !plain {
				spread(it.name, r)
			}
		}
		for _, m := range anyVariable.FindAllSubmatchIndex(read.value, -1) {
			u := use{i, read.value, span{m[0], m[1]}}
			for n := 2; n < len(m); n += 2 {
				if m[n] >= 0 {
					name := string(read.value[m[n]:m[n+1]])
					uses[name] = append(uses[name], u)
				}
			}
		}
	}
	for len(next) > 0 {
		r := unsafeRefs[next[0]]
		for _, u := range uses[next[0]] {
			if advice[u.item] == "" && (u.at.from > 0 || u.at.to < len(u.value) && !f.extendsURL(next[0], u.item, u.at.to, lookup)) {
				v, _ := lookup(r)
				advice[u.item] = r.embeddingAdvice(f.items[u.item].name, v.Reveal(), f.fitsURL(v.Reveal(), u.value, u.at))
				f.meter.charge([]byte(advice[u.item]), "") // The advice repeats text of another line.
			}
			spread(f.items[u.item].name, r)
		}
		next = next[1:]
	}
	for i, why := range advice {
		faults = append(faults, invalid(f.items[i].line, f.items[i].name, why))
	}
	return byLine(faults)
}

// extendsURL reports whether an item is the URL in the variable name, followed by more text that starts at
// from, like "${DATABASE_URL}?schema=a". Each urlencode() in that URL must fit the longer URL too.
func (f *File) extendsURL(name string, item, from int, lookup func(Ref) (dsv.Secret, bool)) bool {
	lines := f.names[name]
	if len(lines) != 1 || len(lines[0].refs) == 0 {
		return false
	}
	x := func(int) []byte { return []byte{'x'} }
	url, at := lines[0].fill(f, x)
	more, _ := f.items[item].fill(f, x)
	value := append(url.value, more.value[from:]...)
	for n, r := range lines[0].refs {
		if v, _ := lookup(r); !safeInText.Match(v.Reveal()) && !(r.Encoded && f.fitsURL(v.Reveal(), value, at[n])) {
			return false
		}
	}
	return true
}

// percentEscape matches in a value that is already URL-encoded.
var percentEscape = regexp.MustCompile(`%[0-9A-Fa-f]{2}`)

// embeddingAdvice explains why a secret cannot be embedded, and what to do.
// It suggests urlencode() only where that would be accepted.
func (r Ref) embeddingAdvice(name string, value []byte, encodable bool) string {
	text := "has other text beside " + r.String()
	again := r
	again.Encoded = true
	const fits = `, so that value may have only letters, digits and . _ -, and may not begin with . or -: `
	switch {
	case r.Encoded:
		text += ", which can only be used as a whole user, password, parameter or path segment (not ..) of a URL: "
	case r.Filter == JSON:
		text += ", which can only be used as a whole value in JSON, without quotes around it: "
	case r.Filter == Base64 && !encodable:
		text += ", whose / and + would change a URL or path: "
	case bytes.Contains(value, []byte("://")):
		text += ", but it is a URL, so write that into the file, with a secret for its password alone; or "
	case !encodable:
		text += fits
	case percentEscape.Match(value):
		text += fits + "write " + again.String() + ", and store " + r.Key.String() + " without %40 and the like; otherwise "
	default:
		text += fits + "write " + again.String() + "; else "
	}
	return text + "store the whole value as one secret, and write " + name + "=secret(" + name + ")"
}
