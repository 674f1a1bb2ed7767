package dotenv

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// These are the limits of a file.
const (
	MaxEnc    = 256   // enc() references
	MaxSecret = 2_000 // secret() references
)

// File is a .env file that was read without a fault. It is immutable and may
// be used by several goroutines.
type File struct {
	text  []byte
	items []*item
	names map[string][]*item // items of a name
	crlf  bool               // lines end with CR LF
	meter Meter

	exported bool // see AssumeExported

	faults []dsv.Fault // set by WithVariables: secrets that are missing, or unsafe to embed
}

// item is one statement with the references in its value.
type item struct {
	statement
	refs []Ref // in the order of the text; a literal has one
}

// Assignment is one line of a file that names something.
type Assignment struct {
	Name     string
	Line     int
	NameOnly bool // NAME without =
	Plain    bool // it has a value, and no reference in it
	Empty    bool // it has a =, and nothing after it or between its quotes
	Quoted   bool
	SelfRef  bool // its whole value is one reference to its own name
}

// Parse reads a file. Every fault is listed, by line; with a fault there is no
// File. The text is not copied: the caller does not change it while the File
// is in use.
func Parse(text []byte) (*File, []dsv.Fault) { return Meter(nil).Parse(text) }

// Parse is like the function Parse, but charges its work to m.
// File.Template and Render also charge their work on the file to m.
func (m Meter) Parse(text []byte) (*File, []dsv.Fault) {
	m.charge(text, "\n(")
	statements, faults := templateGrammar.scan(text)
	if i := bytes.IndexByte(text, 0); i >= 0 {
		faults = append(faults, invalid(1+bytes.Count(text[:i], []byte{'\n'}), "", "has a NUL byte"))
	}
	f := &File{text: text, meter: m, items: make([]*item, 0, len(statements)), names: make(map[string][]*item)}
	f.crlf = crlf(text, statements)
	for i, st := range statements {
		it, bad := f.item(st)
		if i > 0 && st.continues(statements[i-1], text) {
			bad = []dsv.Fault{invalid(st.line, "", "looks like the rest of the value above: put all of that value in one pair of quotes. If it is a variable of its own, put an empty line above it")}
		} else if value := st.value.of(text); st.quote == 0 && len(value) > 0 && len(bytes.Trim(value, "=")) == 0 {
			bad = []dsv.Fault{invalid(st.line, "", "looks like the end of a key in base64: put all of that key after its name, in one pair of quotes. "+
				"If the value is =, put that in quotes")}
		}
		f.names[st.name] = append(f.names[st.name], it)
		f.items = append(f.items, it)
		faults = append(faults, bad...)
	}
	if len(faults) > 0 {
		return nil, byLine(faults)
	}
	return f, nil
}

// continues reports whether st is not really an assignment, but the next line of an unquoted key or token that openssl
// or base64 has wrapped. Every reader would cut the previous value off at its line end.
func (st statement) continues(before statement, text []byte) bool {
	long := before.value.of(text)
	return st.line == before.line+1 && !before.nameOnly && before.quote == 0 && !st.export &&
		(!conventionalName.MatchString(st.name) || st.wraps(long)) &&
		(bytes.HasPrefix(long, []byte("-----BEGIN ")) || len(long) >= 60 && bytes.IndexByte(long, ' ') < 0) &&
		(st.nameOnly || st.quote == 0 && len(bytes.Trim(st.value.of(text), "=")) == 0 && (st.outer.to-st.all.from)%4 == 0) // base64 ends with = there
}

// wraps reports whether st, although it looks like a variable, could continue the value long: long has the line width
// of xxd, openssl, base64 or base32, and st continues in the same alphabet.
func (st statement) wraps(long []byte) bool {
	const hex = "0123456789abcdefABCDEF"
	if len(bytes.Trim(long, hex)) == 0 && (!st.nameOnly || strings.Trim(st.name, hex) != "") {
		return false
	}
	return (len(long) == 60 || len(long) == 64 || len(long) == 76) && long[len(long)-1] != '=' && !strings.Contains(st.name, "_")
}

// crlf reports whether the first line end outside a value is CR LF. A template that is made from the file has the
// same first line end.
func crlf(text []byte, statements []statement) bool {
	from := 0
	for _, st := range statements {
		if st.nameOnly {
			continue
		}
		if bytes.IndexByte(text[from:st.outer.from], '\n') >= 0 {
			break
		}
		from = st.outer.to
	}
	i := bytes.IndexByte(text[from:], '\n')
	return i > 0 && text[from+i-1] == '\r'
}

func (f *File) item(st statement) (*item, []dsv.Fault) {
	it := &item{statement: st}
	line := st.line // a value begins on the line of its name
	if st.nameOnly {
		return it, nil
	}
	if st.literal {
		key, err := dsv.ParseKey(st.name)
		if err != nil {
			return it, []dsv.Fault{invalid(line, st.name, "enc(\"literal\") stores under the name of its line: "+err.Error())}
		}
		it.refs = []Ref{{Kind: Literal, Line: line, Key: key, at: st.outer}}
		return it, nil
	}
	found, faults := inEnvFile.refs(st.value.of(f.text), st.value.from, line)
	for i := range faults {
		faults[i].Name = st.name
	}
	it.refs = found
	if len(faults) == 0 && slices.ContainsFunc(it.texts(f), func(text []byte) bool {
		return strayRef.Match(text) || it.isPlain() && misspeltRef.Match(text)
	}) {
		faults = append(faults, invalid(line, st.name, "has an invalid reference: write secret(NAME), urlencode(NAME) or enc(NAME), in lower case"))
	}
	if bracedRef.Match(st.value.of(f.text)) {
		return it, append(faults, invalid(line, st.name, "has a reference in braces, which would become part of the value: write secret(NAME) alone"))
	}
	for _, r := range it.refsInExpansions(f) {
		faults = append(faults, invalid(r.Line, st.name, r.String()+" is inside a $ expansion, or follows a $ or backtick: "+
			"remove that or, if it is meant as text, store the whole value as one secret, and write "+st.name+"=secret("+st.name+")"))
	}
	return it, faults
}

// These match malformed references, which nobody means as a value or as part of one.
var (
	misspeltRef = regexp.MustCompile(`^((?i:enc|encrypt|secert)|secret )\([\w./:@#%-]+\)$`)
	bracedRef   = regexp.MustCompile(`(\$|\{)\{\s*(secret|urlencode|enc)\([\w./:@#%-]+( *\|[^)]*)?\)\s*\}`)
	strayRef    = regexp.MustCompile(`(^|[^\w\s])(?i:secrets?|url_?encode)\([\w./:@#%-]+( *\|[^)]*)?\)`)
)

// texts returns what is written before each reference, and after the last one. A literal has no such text.
func (it *item) texts(f *File) [][]byte {
	if it.literal {
		return nil
	}
	out, at := make([][]byte, 0, len(it.refs)+1), it.value.from
	for _, r := range it.refs {
		out = append(out, f.text[at:r.at.from])
		at = r.at.to
	}
	return append(out, f.text[at:it.value.to])
}

// isSingleRef reports whether the value is one reference and nothing else. A literal does not count.
func (it *item) isSingleRef() bool { return len(it.refs) == 1 && it.refs[0].at == it.value }

// fill returns the value with the references replaced, with its active parts, and the spans of the replacements.
func (it *item) fill(f *File, with func(n int) []byte) (parsedValue, []span) {
	var value []byte
	var candidates []int
	var filled []span
	for n, text := range it.texts(f) {
		f.meter.charge(text, "$`")
		lit, places := it.grammar().decode(text, it.quote)
		for _, c := range places {
			candidates = append(candidates, len(value)+c)
		}
		value = append(value, lit...)
		if n < len(it.refs) {
			v := with(n)
			f.meter.charge(v, "")
			filled = append(filled, span{len(value), len(value) + len(v)})
			value = append(value, v...)
		}
	}
	return parsedValue{value, expansions(value, candidates)}, filled
}

// values returns the value of each reference. It is valid after WithVariables.
func (it *item) values() [][]byte { return lists.Map(it.refs, Ref.fill) }

// withoutRefs returns the value with its references removed.
func (it *item) withoutRefs(f *File) parsedValue {
	read, _ := it.fill(f, func(int) []byte { return nil })
	return read
}

// expansionStart matches what turns the following text into a variable or a command if a program expands the value a
// second time. For example, HOME after a $ does that, even in single quotes.
var expansionStart = regexp.MustCompile("(\\$[{(]?|`)$")

// refsInExpansions lists the references that are inside an expansion, or would become one.
func (it *item) refsInExpansions(f *File) (out []Ref) {
	read, filled := it.fill(f, func(n int) []byte { return it.refs[n].at.of(f.text) })
	active := read.active
	for n, s := range filled {
		for len(active) > 0 && active[0].to <= s.from {
			active = active[1:]
		}
		if len(active) > 0 && active[0].from < s.to || expansionStart.Match(read.value[max(0, s.from-2):s.from]) {
			out = append(out, it.refs[n])
		}
	}
	return out
}

// isPlain reports whether the item has a value without references.
func (it *item) isPlain() bool { return !it.nameOnly && len(it.refs) == 0 }

// read returns a copy of the value of a plain item.
func (it *item) read(text []byte) parsedValue {
	return it.grammar().read(it.value.of(text), it.quote)
}

// References lists all references in the order of the text.
func (f *File) References() []Ref {
	return slices.Concat(lists.Map(f.items, func(it *item) []Ref { return it.refs })...)
}

// ReferenceCounts returns how many references the lines of each name have.
func (f *File) ReferenceCounts() map[string]int {
	counts := map[string]int{}
	for _, it := range f.items {
		counts[it.name] += len(it.refs)
	}
	return counts
}

// Assignments lists the lines that name something, in the order of the text.
func (f *File) Assignments() []Assignment {
	return lists.Map(f.items, func(it *item) Assignment {
		return Assignment{Name: it.name, Line: it.line, NameOnly: it.nameOnly, Plain: it.isPlain(),
			Empty: it.isPlain() && it.value.from == it.value.to, Quoted: it.quote != 0,
			SelfRef: (it.literal || it.isSingleRef()) && it.refs[0].Key.String() == it.name}
	})
}

// CheckLimits refuses a file with more references than MaxEnc or MaxSecret, with a *dsv.Error of KindTooLarge.
// Parse and Render do not call it, since a template that was made from a file within the limits may exceed them.
func (f *File) CheckLimits() error { return CheckLimits(f.References()) }

// CheckLimits is File.CheckLimits for the references of any text.
func CheckLimits(refs []Ref) error {
	var count [Literal + 1]int
	for _, r := range refs {
		count[r.Kind]++
	}
	switch {
	case count[Enc]+count[Literal] > MaxEnc:
		return dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, fmt.Sprintf("the file would store %d secrets, but one file can store at most %d; "+
			"nothing was stored: name those that are secret, with enc() or with --only, or store them all with dsvctl secret import", count[Enc]+count[Literal], MaxEnc))
	case count[Secret] > MaxSecret:
		return dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, fmt.Sprintf("the file has %d secret(), but one file can read at most %d: "+
			"split it, or get a whole namespace with dsvctl secret export", count[Secret], MaxSecret))
	}
	return nil
}

// assigned reports whether the file has a line for name.
func (f *File) assigned(name string) bool { return len(f.names[name]) > 0 }
