package match

import (
	"bytes"
	"encoding/base64"
	"encoding/csv"
	"encoding/json"
	"encoding/pem"
	"encoding/xml"
	"fmt"
	"html"
	"html/template"
	"math/rand/v2"
	"mime"
	"net/url"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	unicodes "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/need"
)

const alphanumerics = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

// encoder is a real encoder.
type encoder struct {
	name    string
	kind    int
	accepts func(text string) bool // without loss
	encode  func(t testing.TB, text string) string
}

// These are the kinds of encoders.
const (
	escaping  = iota
	narrowing // Latin-1, which counts as an escape
	packing   // base64
	widening  // UTF-16 and UTF-32, which only base64 can follow
)

func anything(string) bool { return true }

func isText(text string) bool {
	isOdd := func(r rune) bool { return !unicode.IsGraphic(r) && !strings.ContainsRune("\t\r\n", r) }
	return utf8.ValidString(text) && !strings.ContainsFunc(text, isOdd)
}

func pure(name string, kind int, accepts func(string) bool, encode func(string) string) encoder {
	return encoder{name, kind, accepts, func(_ testing.TB, text string) string { return encode(text) }}
}

func charset(name string, kind int, e encoding.Encoding) encoder {
	accepts := func(text string) bool {
		encoded, err := e.NewEncoder().String(text)
		// The next encoder would take bytes that happen to be UTF-8 for another character.
		isAmbiguous := kind == narrowing && utf8.RuneCountInString(encoded) < len(encoded)
		return err == nil && isText(text) && !isAmbiguous
	}
	return pure(name, kind, accepts, func(text string) string {
		encoded, _ := e.NewEncoder().String(text)
		return encoded
	})
}

func wrapped(e *base64.Encoding, width int, lineEnd string) encoder {
	return pure(fmt.Sprintf("base64 in lines of %d and %q", width, lineEnd), packing, anything, func(text string) string {
		return string(bytes.Join(slices.Collect(slices.Chunk(e.AppendEncode(nil, []byte(text)), width)), []byte(lineEnd)))
	})
}

var encoders = []encoder{
	pure("json", escaping, utf8.ValidString, func(text string) string {
		encoded, _ := json.Marshal(text)
		return string(encoded)
	}),
	pure("xml", escaping, isText, func(text string) string {
		var b strings.Builder
		_ = xml.EscapeText(&b, []byte(text))
		return b.String()
	}),
	pure("csv", escaping, anything, func(text string) string {
		var b strings.Builder
		_ = csv.NewWriter(&b).WriteAll([][]string{{"a", text + ","}})
		return b.String()
	}),
	pure("html", escaping, anything, html.EscapeString),
	pure("javascript", escaping, isText, template.JSEscapeString),
	pure("query", escaping, anything, url.QueryEscape),
	pure("path", escaping, anything, url.PathEscape),
	pure("userinfo", escaping, anything, func(text string) string { return url.UserPassword("u", text).String() }),
	pure("mime", escaping, anything, func(text string) string {
		return mime.FormatMediaType("attachment", map[string]string{"filename": text + "é"})
	}),
	pure("Go", escaping, anything, strconv.Quote),
	pure("Go in ASCII", escaping, anything, strconv.QuoteToASCII),
	pure("CRLF", escaping, isText, strings.NewReplacer("\r\n", "\r\n", "\n", "\r\n").Replace),
	pure("indentation", escaping, isText, strings.NewReplacer("\n", "\n    ").Replace),
	charset("Latin-1", narrowing, charmap.ISO8859_1),
	charset("Windows-1252", narrowing, charmap.Windows1252),

	pure("base64", packing, anything, b64),
	pure("base64url", packing, anything, func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }),
	pure("pem", packing, anything, func(text string) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "DATA", Bytes: []byte(text)}))
	}),
	wrapped(base64.StdEncoding, 76, "\r\n"),
	wrapped(base64.StdEncoding, 60, "\n+"),
	wrapped(base64.URLEncoding, 37, "\n\t"),
	wrapped(base64.RawStdEncoding, 5, "\n"),

	charset("UTF-16LE", widening, unicodes.UTF16(unicodes.LittleEndian, unicodes.UseBOM)),
	charset("UTF-16BE", widening, unicodes.UTF16(unicodes.BigEndian, unicodes.IgnoreBOM)),
	charset("UTF-32LE", widening, utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)),
	charset("UTF-32BE", widening, utf32.UTF32(utf32.BigEndian, utf32.UseBOM)),
}

// stage is an encoder, and the context of its output.
type stage struct {
	encoder
	before, after string
}

type stages []stage

func (s stages) encode(t testing.TB, text string) string {
	for _, e := range s {
		text = e.before + e.encode(t, text) + e.after
	}
	return text
}

func (s stages) String() (names string) {
	for _, e := range s {
		names += " | " + e.name
	}
	return names
}

func randomContext(r *rand.Rand) string {
	tricky := []string{"", "", `\`, "%", "%4", "&", "&#", `\u00`, `"`, "'", "$", "\n", " ", "=", "é"}
	return randomText(r, alphanumerics+` :,"\`, r.IntN(12)) + tricky[r.IntN(len(tricky))]
}

// randomChain returns up to five encoders that accept a text one after the other, within the stated limits.
func randomChain(r *rand.Rand, from []encoder, text string) (chain stages) {
	escapes, layers, last := 0, 0, escaping
	isBinary := !utf8.ValidString(text)
	for range 1 + r.IntN(5) {
		e := from[r.IntN(len(from))]
		isLayer := e.kind == packing || e.kind == widening
		isTooDeep := !isLayer && escapes == maxEscapes || isLayer && layers == maxLayers
		isCharset := e.kind == narrowing || e.kind == widening
		if isTooDeep || last == widening && e.kind != packing || isCharset && isBinary || !e.accepts(text) {
			continue
		}
		last = e.kind
		escapes++
		if isLayer {
			escapes = 0
			layers++
		}
		isBinary = isBinary && e.kind != packing
		chain = append(chain, stage{e, randomContext(r), randomContext(r)})
		text = chain[len(chain)-1:].encode(nil, text)
	}
	return chain
}

// randomValue returns a value that has a word of random letters, which no context has.
func randomValue(r *rand.Rand) (value, word string) {
	word = randomText(r, alphanumerics, 10)
	pieces := [][]string{
		{"a", "B", "7", "_", "-", "+", "/", "="},
		{`\`, `\\`, `\n`, `\u0041`, "%41", "%", "&amp;", "&", `"`, `""`, "'", "$", "+", " ", "<", "n", "4", "\t"},
		{"\n", "\r\n", "\n  ", "\n- ", "key", ": ", "#"},
		{"é", "ß", "€", "ÿ", " ", "x"},
		{"п", "Т", "密", "码", "😀", `"`},
		{"\x00", "\xff", "\x80", "\x1b", "\xc3", "\x7f", "a"},
	}[r.IntN(6)]
	some := func() (text string) {
		for range r.IntN(10) {
			text += pieces[r.IntN(len(pieces))]
		}
		return text
	}
	return strings.TrimSpace(some() + word + some()), word
}

// otherCase changes the case of a byte, if that is a letter.
func otherCase(text string, i int) string {
	if b := text[i] | 0x20; b < 'a' || b > 'z' {
		return text
	}
	return text[:i] + string(text[i]^0x20) + text[i+1:]
}

func commonPrefix(a, b string) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

var (
	codes      = regexp.MustCompile(`(\\+|%(25)*5C)(u00..|x..|[nrt])|%(25)*..|&(amp;)*#?\w+;`)
	notSextets = regexp.MustCompile(`[^\w+/-]`)
)

// recoverable reports whether a word is in a text, or in what a reader who tries hard can decode from it.
func recoverable(text, word string, depth int) bool {
	text = strings.ReplaceAll(text, "\x00", "")
	if strings.Contains(text, word) || depth == 0 {
		return strings.Contains(text, word)
	}
	text = codes.ReplaceAllStringFunc(text, func(code string) string {
		b, _ := strconv.ParseUint(code[len(code)-2:], 16, 7)
		return html.UnescapeString(string(rune(b)))
	})
	text = notSextets.ReplaceAllString(strings.NewReplacer("\n+", "", "-", "+", "_", "/").Replace(text), "")
	for offset := range min(4, len(text)) {
		decoded, _ := base64.RawStdEncoding.DecodeString(text[offset:])
		if recoverable(string(decoded), word, depth-1) {
			return true
		}
	}
	return false
}

// afterMask returns the part of an output that does not depend on the writes: all after the first mask, but line ends.
func afterMask(output string) string {
	_, rest, _ := strings.Cut(output, Mask)
	return strings.NewReplacer(Mask, "", "\r", "", "\n", "").Replace(rest)
}

// checkChain checks that a value is found and masked with all its bytes. It reports whether the word could be
// recovered before.
func checkChain(t *testing.T, r *rand.Rand, chain stages, value, word, before, after string) (wasRecoverable bool) {
	t.Helper()
	m := matcherOf(value)
	text := chain.encode(t, before+value+after)
	fail := func(format string, args ...any) {
		t.Helper()
		t.Errorf("%q%v: %s\nin %q", value, chain, fmt.Sprintf(format, args...), text)
	}
	matches := scan(m, text)
	if len(matches) == 0 {
		fail("not found")
		return false
	}
	// Where the output changes with a byte of the value, it carries that byte.
	for _, i := range []int{0, len(value) - 1} {
		at := int64(commonPrefix(text, chain.encode(t, before+otherCase(value, i)+after)))
		if at < int64(len(text)) && !slices.ContainsFunc(matches, func(m Match) bool { return m.Start <= at && at < m.End }) {
			fail("%v leave out byte %d", matches, at)
		}
	}
	writes := split(r, text)
	samePlace := func(a, b Match) bool {
		return a.Start == b.Start && a.End == b.End && a.Line == b.Line && a.Column == b.Column
	}
	if got := scan(m, writes...); !slices.EqualFunc(got, matches, samePlace) {
		fail("found %v in %d writes, and %v in one", got, len(writes), matches)
	}
	masked := mask(m, writes...)
	if afterMask(masked) != afterMask(m.Masked(text)) || recoverable(masked, word[:5], 2) {
		fail("masked as %q", masked)
	}
	return recoverable(text, word[:5], 2)
}

func TestAnyValueIsFoundThroughAnyChain(t *testing.T) {
	runs := long.Choose(400, 40_000)
	recovered := 0
	for seed := 0; seed < runs && !t.Failed(); seed++ {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		value, word := randomValue(r)
		before, after := randomContext(r), randomContext(r)
		if checkChain(t, r, randomChain(r, encoders, before+value+after), value, word, before, after) {
			recovered++
		}
	}
	if !t.Failed() && recovered < runs*3/4 {
		t.Errorf("even without masks, only %d of %d values could be recovered", recovered, runs)
	}
}

// program returns an encoder that runs a script of bash with the text in $1.
func program(t *testing.T, name string, kind int, script string) encoder {
	need.Program(t, name)
	bash := need.Program(t, "bash")
	return encoder{script, kind, isText, func(t testing.TB, text string) string {
		out, err := exec.Command(bash, "-c", script, "bash", text).Output()
		if err != nil {
			t.Fatalf("%s: %v", script, err)
		}
		return string(out)
	}}
}

func TestValuesAreFoundThroughInstalledPrograms(t *testing.T) {
	long.Slow(t)
	python := func(module, call string) encoder {
		return program(t, "python3", escaping, `python3 -I -S -X utf8 -c 'import sys,`+module+`; print(`+call+`(sys.argv[1]))' "$1"`)
	}
	escapers := []encoder{
		program(t, "bash", escaping, `LC_ALL=C; printf %q "$1"`),
		program(t, "bash", escaping, `LC_ALL=C.UTF-8; echo "${1@Q}"`),
		program(t, "bash", escaping, `V=$1; declare -p V`),
		program(t, "printf", escaping, `LC_ALL=C env printf %q "$1"`),
		python("json", "json.dumps"), python("shlex", "shlex.quote"), python("html", "html.escape"),
		python("urllib.parse", "urllib.parse.quote_plus"), python("sys", "ascii"),
	}
	others := []encoder{
		program(t, "base64", packing, `printf %s "$1" | base64`),
		program(t, "base64", packing, `echo $(printf %s "$1" | base64)`),
		program(t, "iconv", widening, `printf %s "$1" | iconv -f UTF-8 -t UTF-16`),
	}
	for seed := range long.Choose(len(escapers), 150) {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		value := `"it's" $5 & a\n%41` + "\n\té😀 " + randomText(r, alphanumerics, 10)
		all := slices.Concat(escapers, others)
		chain := stages{{encoder: escapers[seed%len(escapers)]}, {encoder: all[r.IntN(len(all))]}}
		if chain[1].kind != widening && r.IntN(2) == 0 {
			slices.Reverse(chain)
		}
		checkChain(t, r, chain, value, value[len(value)-10:], "key=", ";")
	}
}
