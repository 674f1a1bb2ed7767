package dotenv

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/base/lists"
)

// ambiguity is one way in which readers disagree about a plain value.
type ambiguity struct {
	readings       string // both readings, ours first
	fix            string // how the user can choose one
	ignoresLiteral bool   // --literal does not resolve it
}

const ambiguousText = "is ambiguous: it can be read "

// describeAmbiguities names the readings of all ambiguities of one value.
func describeAmbiguities(ambiguities []ambiguity) string {
	return ambiguousText + strings.Join(lists.Map(ambiguities, func(d ambiguity) string { return d.readings }), "; also ")
}

// ambiguities lists everything that readers disagree about in a plain value.
func (f *File) ambiguities(it *item, read parsedValue) (all []ambiguity) {
	raw := it.masked(f)
	defer clear(raw)
	has := func(text string) bool { return bytes.Contains(raw, []byte(text)) }
	add := func(readings, fix string) { all = append(all, ambiguity{readings: readings, fix: fix}) }
	bare, single, double := it.quote == 0, it.quote == '\'', it.quote == '"'
	ticks := bare && bytes.HasPrefix(raw, []byte("`"))
	rest, _, _ := bytes.Cut(f.text[it.outer.to:], []byte{'\n'})

	switch {
	case ticks && bytes.ContainsRune(rest, '`'):
		return []ambiguity{{"up to the #, or up to the second backtick", "put the value in single quotes", true}}
	case single && bytes.HasSuffix(raw, []byte(`\`)) && bytes.ContainsRune(rest, '\''):
		add(`up to the \', or with \' as an apostrophe`, "if it ends there, give --literal; if not, put the value in double quotes")
	case dotenvxCiphertext().Match(raw):
		return []ambiguity{{"as it is written, or as dotenvx decrypts it", "run dotenvx decrypt first", true}}
	case ticks && bytes.ContainsRune(raw[1:], '`'):
		add("with its backticks, or without them", "if they belong to the value, give --literal; if not, replace them with single quotes")
	}
	if bare && has(`\$`) {
		add(`with \$ as a $, or as two characters`, "if it is a $, give --literal; if not, put the value in single quotes")
	}
	if single && has(`\$`) { // Next.js needs that escape even in single quotes.
		add(`with \$ as two characters, or as a $`, "for two characters, give --literal; if not, write the $ alone")
	}
	if !single && has("$$") {
		add("with $$ as two characters, or as one $, as docker compose reads it",
			"for two characters, give --literal; if not, write one $ for each $$, in single quotes")
	}
	if read.expands() {
		add("literally, or with variables and commands expanded",
			"if it is literal, use single quotes or --literal; if not, skip it with --except "+it.name)
	}
	if single && f.refersToOtherLine(it, raw) {
		add("as it is written, or with ${NAME} filled in, which needs double quotes", "to store it as written, give --literal")
	}
	if bare && has("#") {
		add("whole, or only up to the #", "to store all of it, put it in single quotes or give --literal; if not, write a space before the #")
	}
	if double && escape.Match(raw) && !json.Valid(read.value) { // As JSON it makes sense in one way only.
		add(`with \\ or \t as one character, or as two`, "for one character, give --literal; for two, put the value in single quotes")
	}
	if single && has(`\\`) {
		add("with two backslashes, or with one", "for two, give --literal; for one, write only one")
	}
	if bare && len(bytes.TrimSpace(raw)) < len(bytes.Trim(raw, " \t")) {
		add("with an invisible character at its beginning or end, like a no-break space, or without it",
			"if that belongs to the value, put it in single quotes; if not, remove it")
	}
	if bare && tilde.Match(raw) {
		add("with its ~, or with the ~ as a home directory (for that, write ${HOME})",
			"if it is a ~, use single quotes or --literal; if not, write ${HOME} or the directory")
	}
	if bare && f.isShellSyntax(it, raw) {
		add("whole, or as a shell takes it: up to a space or ;, and unquoted",
			"to store all of it, give --literal; if not, write only the part that a shell would use")
	}
	return all
}

// masked returns a copy of the value's text in which a letter stands for each reference.
// No reader sees the characters inside a reference, such as the # before a field.
func (it *item) masked(f *File) []byte {
	if it.literal {
		return bytes.Clone(it.value.of(f.text))
	}
	return bytes.Join(it.texts(f), []byte("x"))
}

// checkAmbiguity checks a value that is about to be moved out of the file, after which nobody can check its line again.
// If readers disagree about the value, the result is a fault. If literal resolves the ambiguity, it is a note instead.
func (f *File) checkAmbiguity(it *item, read parsedValue, literal bool) (faults, notes []dsv.Fault) {
	raw := it.value.of(f.text)
	ambiguities := f.ambiguities(it, read)
	if it.quote == '"' && anyEscape.Match(raw) && !isDocument(read.value) {
		ambiguities = append(ambiguities, ambiguity{
			readings: "with a backslash as an escape, or as text",
			fix:      `--literal takes \" \$ \n \r as escapes, and \' \a \b \f \v as text; otherwise write the value in single quotes`,
		})
	}
	if it.quote == 0 && bytes.Contains(raw, []byte(`\n`)) && !json.Valid(raw) && !windowsPath.Match(raw) {
		ambiguities = append(ambiguities, ambiguity{
			readings: `with \n as two characters, or as a newline, as sops writes it`,
			fix:      "if it is a newline, put the value in double quotes, or import what sops -d --output-type json prints; if not, give --literal",
		})
	}
	if literal && read.expands() && f.refersToOtherLine(it, raw) { // The flag may be meant for another line.
		ambiguities = []ambiguity{{
			readings:       "as it is written, or with ${NAME} filled in",
			fix:            "to store it as written, put it in single quotes; if not, keep the line readable with --except " + it.name,
			ignoresLiteral: true,
		}}
	}
	switch {
	case len(ambiguities) == 0:
		return nil, it.keptEscapes(raw)
	case f.exported && it.quote != 0 && !read.expands():
		return nil, []dsv.Fault{invalid(it.line, it.name, describeAmbiguities(ambiguities)+". The first is stored, "+
			"because dsvctl secret export writes values that way")}
	case literal && !ambiguities[0].ignoresLiteral:
		return nil, []dsv.Fault{invalid(it.line, it.name, describeAmbiguities(ambiguities)+". --literal chooses the first")}
	}
	return []dsv.Fault{invalid(it.line, it.name, describeAmbiguities(ambiguities)+"; "+ambiguities[0].fix)}, nil
}

// keptEscapes returns a note for a back-slash that this package and most readers keep, but that some take for an escape.
func (it *item) keptEscapes(raw []byte) []dsv.Fault {
	var other string
	switch bare := it.quote == 0; {
	case !bytes.Contains(raw, []byte(`\`)):
		return nil
	case bare && !windowsPath.Match(raw):
		other = "without it, as a shell, systemd and Java read it"
	case it.quote == '"' && unknownEscape.Match(raw):
		other = "as an escape, as Ruby, PHP and Go read it"
	case it.quote == '\'' && hasEscapedLineEnds(raw):
		return []dsv.Fault{invalid(it.line, it.name, `is stored with \n as two characters. If those should be newlines, put it in double quotes`)}
	default:
		return nil
	}
	return []dsv.Fault{invalid(it.line, it.name, ambiguousText+"with a backslash as text, or "+other+". The first is stored; "+
		"use single quotes to make that explicit")}
}

// hasEscapedLineEnds reports whether value is a key or a JSON document that is valid only if each \n in it is a line end.
func hasEscapedLineEnds(value []byte) bool {
	lines := bytes.ReplaceAll(value, []byte(`\n`), []byte("\n"))
	defer clear(lines)
	return len(lines) < len(value) && !json.Valid(value) && isDocument(lines)
}

// isDocument reports whether value is a JSON document or a key in PEM, whose escapes make sense in one way only.
func isDocument(value []byte) bool {
	return json.Valid(value) && bytes.ContainsAny(value[:1], "{[") || bytes.HasPrefix(value, []byte("-----BEGIN "))
}

// dotenvxCiphertext matches a value that dotenvx has encrypted. Even an empty value takes 97 bytes before base64.
var dotenvxCiphertext = lazy.Regexp(`^encrypted:[A-Za-z0-9+/]{100}`)

// shellSyntax and escaped match a value that was written for a shell: a ; at the end, another assignment, quotes inside
// the first word, or a back-slash before a character that is special only to a shell. A shell accepts these silently.
// Other values need no check, since a shell complains about My Shop, and sets no value at all for http://h/?a=1&b=2.
var (
	shellSyntax = regexp.MustCompile("^[^;]*;[ \t]*$|^\\S*[ \t;&]*[ \t][A-Z][A-Z0-9_]*=|[;&][ \t]*export[ \t]|^[ \t]*[^\\s\"'[{][^\\s\"']*(\"[^\"]*\"|'[^'\\s]*')")
	escaped     = regexp.MustCompile("\\\\([ \t;&|<>()\"'#!*?~`]|$)|[\\w:]\\\\\\\\")
	windowsPath = regexp.MustCompile(`^([A-Za-z]:|\\)\\\w`) // C:\My Files\ or \\host\share
)

func (f *File) isShellSyntax(it *item, raw []byte) bool {
	_, behind, _ := bytes.Cut(f.text[it.all.from:it.outer.to], []byte{'='})
	if len(it.refs) > 0 && !it.literal {
		behind = raw
	}
	return shellSyntax.Match(behind) || escaped.Match(raw) && !windowsPath.Match(raw) || it.export && bytes.ContainsAny(raw, " \t;")
}

// tilde matches where a shell would insert a home directory.
var tilde = regexp.MustCompile(`(^|:)~[\w.+-]*([/:]|$)`)

// These match escapes that not every reader knows in double quotes: anyEscape all of them, and escape
// those that are worth a note at each run. A template needs the others, like \$.
var (
	escape    = regexp.MustCompile(`\\[\\t]`)
	anyEscape = regexp.MustCompile("\\\\[\\\\$`\"'abfnrtv\n]")

	// unknownEscape matches a back-slash that stands for itself in double quotes.
	unknownEscape = regexp.MustCompile("(^|[^\\\\])(\\\\\\\\)*\\\\[^\\\\nrt\"$`]")
)

// refersToOtherLine reports whether raw has a ${NAME} whose NAME another line sets.
// Half of the readers expand that even in single quotes.
func (f *File) refersToOtherLine(it *item, raw []byte) bool {
	return slices.ContainsFunc(variableInText.FindAllSubmatch(raw, -1), func(m [][]byte) bool {
		return string(m[1]) != it.name && f.assigned(string(m[1]))
	})
}

// Ambiguous lists the values whose text outside of references is ambiguous. It leaves out a value if the reader of to
// would parse the original line as this package does. Detail names both readings, and the one that the reader gets.
func (f *File) Ambiguous(to Dialect) (out []dsv.Fault) {
	d := to.resolved()
	for _, it := range f.items {
		if it.nameOnly || it.literal {
			continue
		}
		read := it.withoutRefs(f)
		rest := read
		if vars := f.variables(it); len(vars) > 0 && !slices.ContainsFunc(vars, func(m [][]byte) bool { return !d.expands(m[0]) }) {
			rest.active = nil // d expands these variables itself.
		}
		if ambiguities := f.ambiguities(it, rest); len(ambiguities) > 0 && (rest.expands() || d.read == nil || !d.roundTrips(f, it, edit{it.outer, it.outer.of(f.text)}, read)) {
			out = append(out, invalid(it.line, it.name, describeAmbiguities(ambiguities)+f.explainReading(it, rest, d)))
		}
		clear(read.value)
	}
	return out
}

// explainReading says which of two readings d gets, and how to write the other.
func (f *File) explainReading(it *item, read parsedValue, d *dialect) string {
	const fill = `; "${NAME}" expands a variable`
	switch {
	case dotenvxCiphertext().Match(read.value):
		return ". dsvctl does not decrypt it: run dotenvx decrypt first"
	case read.expands() && len(d.activeAt(read)) > 0:
		return ". The program gets the second; for the first, use single quotes"
	case read.expands():
		return ". The program gets the first; use single quotes to make that explicit" + fill
	case it.quote == '"', it.quote == 0 && bytes.Contains(it.value.of(f.text), []byte(`\$`)):
		return ". The program gets the first; for the second, use single quotes"
	case it.quote == 0:
		return ". The program gets the first; use single quotes to make that explicit"
	}
	return ". The program gets the first"
}

// AssumeExported says that this package has rendered the file, so that [File.Mark] knows how its quoted values are meant.
func (f *File) AssumeExported() { f.exported = true }
