package dotenv

import (
	"bytes"
	"errors"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	spelling "github.com/dsvault/dsv/internal/base/parse"
)

// Kind says what a reference asks for.
type Kind uint8

// These are the kinds of references.
const (
	Secret  Kind = iota + 1 // secret(...): the value of a secret that exists
	Enc                     // enc(NAME): stores a new secret
	Literal                 // enc("literal"): stores the literal under the line's own name
)

// Ref is one reference. NS is zero for the request's own namespace, always so
// for Enc and Literal. At most one of Version and At is set.
type Ref struct {
	Kind                   Kind
	Line                   int // the line number, from 1
	NS                     dsv.Namespace
	Key                    dsv.Key
	Version                uint64     // 0: not asked for
	At                     time.Time  // UTC, zero: not asked for
	Back                   uint64     // NAME@-1: so many versions before the one that is current, now or at the time that In sets
	Field                  string     // NAME#field: that field of a JSON object; "" for the whole value
	AsFile                 bool       // the program gets the path of a file with the value
	Encoded                bool       // urlencode(...): its value as it stands in a URL
	HasDefault             bool       // it has a value also if the secret does not exist
	defaultValue           string     // that value
	Filter                 Filter     // applied before Encoded
	implicitNS, implicitAt bool       // In has set NS, At
	at                     span       // in the text
	value                  dsv.Secret // set by WithVariables; a variable that is no secret has neither Kind nor Key
}

// ID returns the canonical name of the secret, like "ns:KEY@3", without the parts that are not given.
// Within one request, two references with the same ID name the same version of the same secret.
func (r Ref) ID() string {
	s := r.Key.String()
	if !r.NS.IsZero() {
		s = r.NS.String() + ":" + s
	}
	switch {
	case r.Version != 0:
		s += "@" + strconv.FormatUint(r.Version, 10)
	case !r.At.IsZero():
		s += "@" + r.At.Format(time.RFC3339Nano)
	}
	if r.Back != 0 {
		s += "@-" + strconv.FormatUint(r.Back, 10)
	}
	return s
}

// ValueID is ID with the field, if r names one.
func (r Ref) ValueID() string {
	if r.Field == "" {
		return r.ID()
	}
	return r.ID() + "#" + string(URLEncode([]byte(r.Field)))
}

// IsBare reports whether r is written without a namespace.
func (r Ref) IsBare() bool { return r.implicitNS || r.NS.IsZero() }

// Span returns the half-open range of bytes that r occupies in its text.
func (r Ref) Span() (from, to int) { return r.at.from, r.at.to }

// String returns the reference as it is written in a file. A literal is shown as enc(NAME).
func (r Ref) String() string {
	if r.implicitNS {
		r.NS = dsv.Namespace{}
	}
	if r.implicitAt {
		r.At = time.Time{}
	}
	switch {
	case r.Encoded && r.Filter == "" && !r.HasDefault:
		return urlencodePrefix + r.ValueID() + ")"
	case r.Kind == Secret:
		return "secret(" + r.ValueID() + r.filters() + ")"
	}
	return "enc(" + r.ID() + ")"
}

// fill returns the bytes that replace r.
func (r Ref) fill() []byte {
	if r.Encoded {
		return URLEncode(r.value.Reveal())
	}
	return r.value.Reveal()
}

// URLEncode returns a value percent-encoded, as it can stand in any part of a URL.
func URLEncode(value []byte) []byte {
	return []byte(strings.ReplaceAll(url.QueryEscape(string(value)), "+", "%20"))
}

const urlencodePrefix = "urlencode("

var (
	// refStart matches a reference up to the end of the name in it. After a letter, digit or _, it is ordinary text.
	refStart = regexp.MustCompile(`\b((?:secret|urlencode|enc)\()[\w./:@+#%-]*`)
	heads    = map[string]Kind{"secret(": Secret, urlencodePrefix: Secret, "enc(": Enc}
)

// refSyntax describes the references that one kind of file allows.
type refSyntax struct {
	start   *regexp.Regexp // like refStart
	filters []Filter
	order   string // of its filters, for the text of a fault
}

var (
	inEnvFile = refSyntax{refStart, []Filter{"", Base64, JSON}, "| b64 or | json, | urlencode or | file"}
	inAnyText = refSyntax{
		start:   regexp.MustCompile(`(?:\b|\\[nrt])((?:secret|urlencode)\()[\w./:@+#%-]*`), // A reference may directly follow an escape such as \n.
		filters: []Filter{"", Base64, JSON, YAML, XML, Shell, Raw, TOML, Text, Compose, Properties, MySQL, PHP, Git, ConfigParser, GoINI},
		order:   "one of | json, | yaml, | sh, | text, | b64 and the others of dsvctl render --help, | urlencode",
	}
)

// ReferencesIn returns the secret() references of a text that is no .env file, and what is wrong with others.
func ReferencesIn(text []byte) ([]Ref, []dsv.Fault) {
	refs, faults := inAnyText.refs(text, 0, 1)
	return refs, append(faults, fileFaults(refs)...)
}

// fileFaults refuses the filter file.
// It works only when a program is run, since the file is removed when that program exits.
func fileFaults(refs []Ref) (faults []dsv.Fault) {
	for _, r := range refs {
		if r.AsFile {
			faults = append(faults, invalid(r.Line, r.String(), "works only under dsvctl run: for a file that stays, use dsvctl secret get --out FILE"))
		}
	}
	return faults
}

// refs returns the valid references in raw, and faults for the malformed ones.
// at is the offset of raw in the text, and line the line on which it begins.
func (s refSyntax) refs(raw []byte, at, line int) (out []Ref, faults []dsv.Fault) {
	for pos := 0; ; {
		found := s.start.FindSubmatchIndex(raw[pos:])
		if found == nil {
			return out, faults
		}
		from, inside, end := pos+found[2], pos+found[3], pos+found[1]
		head := string(raw[from:inside])
		kind := heads[head]
		line += bytes.Count(raw[pos:from], []byte{'\n'})
		pos = end
		r, err := Ref{}, errors.New("must hold a name and nothing else, like secret(DB_PASSWORD)")
		switch m := filtersAt().FindSubmatch(raw[end:min(len(raw), end+maxFilters)]); {
		case m != nil && head == "secret(":
			r, err = parseRef(kind, string(raw[inside:end]))
			r.setFilters(m)
			pos = end + len(m[0])
			if !slices.Contains(s.filters, r.Filter) {
				err = errors.New("the filter " + string(r.Filter) + " is for dsvctl render: in a .env file, --format does the quoting")
			}
		case kind == Secret && bytes.HasPrefix(bytes.TrimLeft(raw[end:], " "), []byte("|")):
			err = errors.New(`filters go inside secret(), each at most once and in this order: | default "text", ` + s.order +
				`. The default text cannot have a $, \ or newline; within double quotes write 'text'`)
		case end < len(raw) && raw[end] == ')':
			r, err = parseRef(kind, string(raw[inside:end]))
			pos = end + 1
		case kind == Enc && end == inside && end < len(raw) && (raw[end] == '"' || raw[end] == '\''):
			err = errors.New("a literal must be the whole, unquoted value of its line")
		}
		if err != nil {
			faults = append(faults, invalid(line, "", head+"...): "+err.Error()))
			continue
		}
		r.Line, r.at = line, span{at + from, at + pos}
		r.Encoded = r.Encoded || head == urlencodePrefix
		out = append(out, r)
	}
}

func parseRef(kind Kind, inner string) (Ref, error) {
	r := Ref{Kind: kind}
	inner, field, hasField := strings.Cut(inner, "#")
	if i := strings.IndexByte(field, '@'); i >= 0 { // The version may stand before or after the field.
		inner += field[i:]
		field = field[:i]
	}
	key, when, hasWhen := strings.Cut(inner, "@")
	ns, afterNS, hasNS := strings.Cut(key, ":")
	var err error
	if hasNS {
		if r.NS, err = dsv.ParseNamespace(ns); err != nil {
			return Ref{}, err
		}
		key = afterNS
	} else if strings.Contains(key, "/") {
		return Ref{}, errors.New("put a colon between namespace and key: secret(team-a/app:KEY)")
	}
	if r.Key, err = dsv.ParseKey(key); err != nil {
		return Ref{}, err
	}
	r.Field, err = url.PathUnescape(field)
	switch {
	case err != nil, hasField && field == "":
		return Ref{}, errors.New("after # comes the name of a field, like secret(db#password), with %20 for a space")
	case kind == Enc && hasField:
		return Ref{}, errors.New("stores a whole secret: leave the field out")
	case kind == Enc && hasNS:
		return Ref{}, errors.New("always stores in the current namespace: leave the namespace out")
	case kind == Enc && hasWhen:
		return Ref{}, errors.New("stores a new secret: leave the version out")
	case hasWhen:
		err = r.setWhen(when)
	}
	return r, err
}

func (r *Ref) setWhen(when string) error {
	number, back := strings.CutPrefix(when, "-")
	if n, err := spelling.Uint(number, 1, math.MaxInt64); err == nil && number[0] != '+' { // +1 would look like the next version.
		if back {
			r.Back = n
		} else {
			r.Version = n
		}
		return nil
	}
	t, err := spelling.Timestamp(when)
	switch {
	case err != nil:
		return errors.New("@ must be followed by a version number, -1 for the previous version, or a time like 2026-01-31T00:00:00Z")
	case t.Nanosecond()%1000 != 0:
		return errors.New("a time cannot be more precise than microseconds")
	}
	r.At = t.UTC()
	return nil
}

// wordByte reports whether c may be part of an identifier.
func wordByte(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '_'
}

// nameByte reports whether c may be part of the name of an assignment.
func nameByte(c byte) bool {
	return wordByte(c) || c == '.' || c == '-' || c == '[' || c == ']'
}

func invalid(line int, name, text string) dsv.Fault {
	return dsv.Fault{Line: line, Name: name, Code: dsv.CodeInvalid, Detail: text}
}
