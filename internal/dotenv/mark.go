package dotenv

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"

	"github.com/dsvault/dsv"
)

// Marked is a plain file made ready to be stored.
type Marked struct {
	Text     []byte                // the file, the values of the marked assignments replaced by enc(NAME)
	Values   map[string]dsv.Secret // of each, for Template or the request
	Left     []dsv.Fault           // assignments that were asked for and left as they are, and why
	Requoted []string              // names whose value will be rendered with other quotes than the file had
}

// Mark turns NAME=value into NAME=enc(NAME) for every assignment that pick takes
// (nil takes all), and hands out the values: what `dsvctl env encrypt` does with a
// file that holds plain values. Parse Marked.Text and go on with Template.
//
// Lines with a reference, names alone and the names in except are skipped silently. Left reports the
// other skipped lines: empty values, names that no key can have, and, if pick is nil, values that are
// made of other variables of the file, like "${APP_NAME}/x". The caller shows Left.
//
// Faults are a name that is assigned twice with different values, and a value that
// readers take in two ways, unless literal says that it is meant as it is written.
func (f *File) Mark(pick func(name string) bool, literal bool, except ...string) (Marked, []dsv.Fault) {
	m := Marked{Values: make(map[string]dsv.Secret)}
	var edits []edit
	var faults []dsv.Fault
	for _, it := range f.items {
		if !it.plain() || pick != nil && !pick(it.name) || slices.Contains(except, it.name) {
			continue
		}
		read := it.read(f.text)
		var why string
		switch _, noKey := dsv.ParseKey(it.name); {
		case len(read.value) == 0:
			why = "is empty"
		case noKey != nil:
			why = "cannot be the name of a secret: write enc(OTHER_NAME) in the place of its value, and give that with --value OTHER_NAME=@FILE"
		case pick == nil && len(f.variables(it)) > 0: // to store it would cut it off from them
			why = "is made of other variables"
		}
		if why != "" {
			m.Left = append(m.Left, invalid(it.line, it.name, why))
			continue
		}
		if ways, cure := f.twoWaysToStore(it, read, literal); ways != "" {
			faults = append(faults, invalid(it.line, it.name, twoWaysText+ways+"; "+cure))
			continue
		}
		if before, ok := m.Values[it.name]; ok && !bytes.Equal(before.Reveal(), read.value) {
			faults = append(faults, invalid(it.line, it.name, "is assigned before with another value: remove one of them"))
			continue
		}
		m.Values[it.name] = dsv.SecretOf(read.value)
		quotes, exact := f.reference(it, read.value)
		if !exact {
			m.Requoted = append(m.Requoted, it.name)
		}
		edits = append(edits, edit{it.outer, []byte(quotes + "enc(" + it.name + ")" + quotes)})
	}
	if len(faults) > 0 {
		for _, v := range m.Values {
			v.Wipe()
		}
		return Marked{}, faults
	}
	m.Text = apply(f.text, edits)
	return m, nil
}

// filledIn is a variable that nobody takes for a part of a password: ${NAME}, with what
// stands for an empty one, $HOME and the like, or the name of one in the file.
var filledIn = regexp.MustCompile(`^\$(?:\{([A-Za-z_]\w*)(?:(:?[-=?+])([^{}]*))?\}|(\w+))$`)

var alwaysSet = regexp.MustCompile(`^(HOME|PWD|USER|npm_package_\w+)$`)

// byDotenvx matches a value that dotenvx has encrypted. An empty one takes 97 bytes before base64.
var byDotenvx = regexp.MustCompile(`^encrypted:[A-Za-z0-9+/]{100}`)

const twoWaysText = "is read in two ways: "

// twoWays says how readers differ about a plain value, ours first, and how to choose;
// "" where they do not, or literal has chosen.
func (f *File) twoWays(it *item, read reading, literal bool) (ways, cure string) {
	raw := it.value.of(f.text)
	ticks := it.quote == 0 && len(raw) > 0 && raw[0] == '`'
	line, _, _ := bytes.Cut(f.text[it.outer.to:], []byte{'\n'})
	switch {
	case ticks && bytes.IndexByte(line, '`') >= 0:
		return "up to the #, or up to the second back-tick", "put the value in single quotes"
	case byDotenvx.Match(raw):
		return "as it is written, or as dotenvx decrypts it", "run dotenvx decrypt first"
	case literal && it.quote != '\'' && read.expands() && f.namesOther(it, raw): // the flag may be meant for another line
		return "as it is written, or with ${NAME} filled in", "if it is meant as it is written, put it in single quotes; if not, keep the line readable with --except " + it.name
	case literal:
	case ticks && bytes.IndexByte(raw[1:], '`') >= 0:
		return "with its back-ticks, or without them", "if they belong to the value, give --literal, else write single quotes in their place"
	case it.quote == 0 && bytes.Contains(raw, []byte(`\$`)):
		return `with \$ for a $, or for two characters`, "if it is a $, give --literal, else put the value in single quotes"
	case it.quote == '\'' && bytes.Contains(raw, []byte(`\$`)): // Next.js wants it there
		return `with \$ for two characters, or for a $`, "if it is two, give --literal, else write the $ alone"
	case it.quote != '\'' && bytes.Contains(raw, []byte("$$")):
		return "with $$ for two characters, or for one $, as docker compose reads it", "if it is two, give --literal; if not, write one $ for each $$, in single quotes"
	case read.expands():
		ways = "literally, or with variables and commands expanded"
		if it.quote == 0 && bytes.IndexByte(raw, '#') >= 0 {
			ways = "literally, or with variables expanded and cut off at the #"
		}
		return ways, "if it is literal, use single quotes or --literal; if not, skip it with --except " + it.name
	case it.quote == '\'' && f.namesOther(it, raw):
		return "as it is written, or with ${NAME} filled in, for which double quotes stand",
			"if it is meant as it is written, give --literal"
	case it.quote == 0 && bytes.IndexByte(raw, '#') >= 0:
		return "whole, or only up to the #", "if it is meant whole, put it in single quotes or give --literal; if not, write a blank before the #"
	case it.quote == '"' && escape.Match(raw) && !json.Valid(read.value): // as JSON it makes sense in one way only
		return "with \\\\ or \\t for one character, or for two", "if it is one, give --literal, else put the value in single quotes"
	case it.quote == '\'' && bytes.Contains(raw, []byte(`\\`)):
		return "with two back-slashes, or with one", "if it is two, give --literal, else write one"
	case it.quote == 0 && len(bytes.TrimSpace(raw)) < len(bytes.Trim(raw, " \t")):
		return "with an invisible blank at its beginning or end, like a no-break space, or without it", "if that belongs to the value, put it in single quotes; if not, remove it"
	case it.quote == 0 && tilde.Match(raw):
		return "with its ~, or with a home directory there, for which ${HOME} stands",
			"if it is a ~, use single quotes or --literal; if not, write ${HOME} or the directory"
	case it.quote == 0 && f.forShell(it, raw):
		return "whole, or as a shell takes it: up to a blank or ;, and unquoted",
			"if it is meant whole, give --literal; if not, write what the shell takes"
	}
	return "", ""
}

// inShell finds what is written for a shell: a ; at the end, another assignment, quotes inside the first word, or
// a back-slash before what only a shell would take for something else. It takes these without a
// word, while it complains of My Shop or has no value at all for http://h/?a=1&b=2.
var (
	inShell   = regexp.MustCompile("^[^;]*;[ \t]*$|^\\S*[ \t;&]*[ \t][A-Z][A-Z0-9_]*=|[;&][ \t]*export[ \t]|^[ \t]*[^\\s\"'[{][^\\s\"']*(\"[^\"]*\"|'[^'\\s]*')")
	escaped   = regexp.MustCompile("\\\\([ \t;&|<>()\"'#!*?~`]|$)|[\\w:]\\\\\\\\")
	inWindows = regexp.MustCompile(`^([A-Za-z]:|\\)\\\w`) // C:\My Files\ or \\host\share
)

func (f *File) forShell(it *item, raw []byte) bool {
	_, behind, _ := bytes.Cut(f.text[it.all.from:it.outer.to], []byte{'='})
	return inShell.Match(behind) || escaped.Match(raw) && !inWindows.Match(raw) || it.export && bytes.ContainsAny(raw, " \t;")
}

// tilde is where a shell puts a home directory.
var tilde = regexp.MustCompile(`(^|:)~[\w.+-]*([/:]|$)`)

// These match escapes that not every reader knows in double quotes: anyEscape all of them, and escape
// those that are worth a note at each run. A template needs the others, like \$.
var (
	escape    = regexp.MustCompile(`\\[\\t]`)
	anyEscape = regexp.MustCompile("\\\\[\\\\$`\"'abfnrtv\n]")
)

// twoWaysToStore is twoWays for a value that leaves the file: nobody can look at its line again.
// A JSON document or a key in PEM makes sense in one way only.
func (f *File) twoWaysToStore(it *item, read reading, literal bool) (ways, cure string) {
	if ways, cure = f.twoWays(it, read, literal); ways != "" || literal || it.quote != '"' || !anyEscape.Match(it.value.of(f.text)) ||
		json.Valid(read.value) && bytes.ContainsAny(read.value[:1], "{[") || bytes.HasPrefix(read.value, []byte("-----BEGIN ")) {
		return ways, cure
	}
	return "with a back-slash as an escape, or as text",
		`--literal takes \" \$ \n \r as escapes, and \' \a \b \f \v as text; else write the value in single quotes`
}

// namesOther reports a ${NAME} whose NAME another line sets: half of the readers fill it in
// in single quotes too.
func (f *File) namesOther(it *item, raw []byte) bool {
	return slices.ContainsFunc(written.FindAllSubmatch(raw, -1), func(m [][]byte) bool {
		return string(m[1]) != it.name && f.assigned(string(m[1]))
	})
}

// TwoWays lists the values, but for those in references, that readers take in two ways,
// unless the reader of to gets what it makes of the line by itself. Detail names both
// ways, and the one that it gets.
func (f *File) TwoWays(to Dialect) (out []dsv.Fault) {
	d := to.of()
	for _, it := range f.items {
		if it.alone || it.literal {
			continue
		}
		read := it.own(f)
		rest := read
		if vars := f.variables(it); len(vars) > 0 && !slices.ContainsFunc(vars, func(m [][]byte) bool { return !d.fillsIn(m[0]) }) {
			rest.active = nil // variables that d fills in by itself
		}
		if ways, _ := f.twoWays(it, rest, false); ways != "" && (rest.expands() || d.read == nil || !d.reads(f, it, edit{it.outer, it.outer.of(f.text)}, read)) {
			out = append(out, invalid(it.line, it.name, twoWaysText+ways+f.which(it, rest, d)))
		}
		clear(read.value)
	}
	return out
}

// which says which of two ways d gets, and how to write the other.
func (f *File) which(it *item, read reading, d *dialect) string {
	const fill = `; "${NAME}" expands a variable`
	switch {
	case byDotenvx.Match(read.value):
		return ". dsvctl does not decrypt it: run dotenvx decrypt first"
	case read.expands() && len(d.activeAt(read)) > 0:
		return ". The program gets the second; single quotes stand for the first"
	case read.expands():
		return ". The program gets the first, which single quotes make clear" + fill
	case it.quote == '"', it.quote == 0 && bytes.Contains(it.value.of(f.text), []byte(`\$`)):
		return ". The program gets the first; single quotes stand for the second"
	case it.quote == 0:
		return ". The program gets the first, which single quotes make clear"
	}
	return ". The program gets the first"
}
