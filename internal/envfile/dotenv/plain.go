package dotenv

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/base/lists"
)

var (
	comment             = regexp.MustCompile(`#[^\r\n]*`)
	reference           = regexp.MustCompile(`(secret|urlencode)\([\w./:@#%-]+( *\| *\w+)* *\)`)
	commentedAssignment = lazy.Regexp(`^[#\s]+(?:export\s+)?([A-Z][A-Z0-9_]*|[a-z][a-z_.]*)\s*=.*[\pL\pN]`)
	word                = lazy.Regexp(`[\pL\pN]`)
	conventionalName    = regexp.MustCompile(`^(_?[A-Z][A-Z0-9_]*|[a-z0-9]+(_[a-z0-9]+)+)$`) // how a name without a value is usually spelt
)

// ReadableParts lists, with their lines, what stays readable in the file: each comment, and each value that has text
// besides references and variables. The user must decide whether any of that is secret.
func (f *File) ReadableParts() []string {
	var out []string
	add := func(what string, line int) { out = append(out, fmt.Sprintf("%s (line %d)", what, line)) }
	var commented [][2]int // the first and the last line of each run of comments
	at := 0
	line, counted := 1, 0
	comments := func(to int) {
		for _, c := range comment.FindAllIndex(f.text[at:to], -1) {
			text := reference.ReplaceAll(f.text[at+c[0]:at+c[1]], nil)
			line += bytes.Count(f.text[counted:at+c[0]], []byte{'\n'})
			counted = at + c[0]
			switch {
			case !word().Match(text):
			case commentedAssignment().Match(text): // an old password must not get lost among the headings
				add("#"+string(commentedAssignment().FindSubmatch(text)[1]), line)
			case len(commented) > 0 && commented[len(commented)-1][1] == line-1:
				commented[len(commented)-1][1] = line
			default:
				commented = append(commented, [2]int{line, line})
			}
		}
	}
	for _, it := range f.items {
		comments(it.all.from)
		at = it.outer.to
		switch {
		case it.nameOnly:
			at = it.all.from
			add("a word", it.line) // the name of a variable, or a part of a value
		case f.hasLiteralText(it):
			add(it.name, it.line)
		case it.value.from == it.value.to && (!conventionalName.MatchString(it.name) || len(it.name) > 15 && !strings.Contains(it.name, "_")):
			add("a word", it.line) // base64 can end with one =
		}
	}
	comments(len(f.text))
	if len(commented) > 0 {
		out = append(out, "comments (line "+strings.Join(lists.Map(commented, lineRange), ", ")+")")
	}
	return out
}

func lineRange(run [2]int) string {
	if run[0] == run[1] {
		return strconv.Itoa(run[0])
	}
	return fmt.Sprintf("%d-%d", run[0], run[1])
}

// hasLiteralText reports whether a value has text besides references and variables, including text in
// ${NAME:-text} or in a default.
func (f *File) hasLiteralText(it *item) bool {
	own := it.withoutRefs(f)
	clear(own.value)
	size := len(own.value)
	for _, m := range f.variables(it) {
		size -= len(m[0]) - len(m[3])
	}
	return size > 0 || slices.ContainsFunc(it.refs, func(r Ref) bool { return r.defaultValue != "" })
}
