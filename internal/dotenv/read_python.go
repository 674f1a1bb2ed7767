package dotenv

import (
	"bytes"
	"regexp"

	"github.com/dsvault/dsv"
)

// What python-dotenv 1 reads: a blank or comment line, or an assignment.
var (
	pyNothing = regexp.MustCompile(`^[^\S\n]*(?:#[^\n]*)?(?:\n|$)`)
	pyLine    = regexp.MustCompile(`^\s*(?:export[^\S\n]+)?(?:'([^']+)'|([^=#\s]+))[^\S\n]*(=[^\S\n]*(?:'((?:\\'|[^'])*)'|"((?:\\"|[^"])*)"|([^'"\n][^\n]*)?))?(?:[^\S\n]*#[^\n]*)?[^\S\n]*(?:\n|$)`)
	pyComment = regexp.MustCompile(`\s+#.*`)
	pyFills   = regexp.MustCompile(`\$\{[^}:]*(?::-[^}]*)?\}`) // in every kind of quotes
)

// readPython reads as python-dotenv does.
func readPython(text []byte) ([]entry, []dsv.Fault) {
	text = unixLines(text)
	var out []entry
	for line := 1; len(text) > 0; {
		size := len(pyNothing.Find(text))
		if size == 0 {
			m := pyLine.FindSubmatch(text)
			if m == nil {
				return out, []dsv.Fault{invalid(line, "", "it is neither an assignment nor a comment")}
			}
			if bytes.HasSuffix(m[4], []byte{'\\'}) || bytes.HasSuffix(m[5], []byte{'\\'}) { // 1.2.2 then reads on into the next lines
				return out, []dsv.Fault{invalid(line, "", "a back-slash stands before the closing quote")}
			}
			size = len(m[0])
			e := entry{name: string(m[1]) + string(m[2]), line: line, alone: m[3] == nil}
			switch {
			case m[4] != nil:
				e.value, _ = grammar{escapes: `\'`}.decode(m[4], '"') // single quotes work like double ones, with fewer escapes
			case m[5] != nil:
				e.value, _ = grammar{escapes: `\'"abfnrtv`}.decode(m[5], '"')
			default:
				e.value = bytes.Clone(bytes.TrimSpace(pyComment.ReplaceAll(m[6], nil)))
			}
			for _, at := range pyFills.FindAllIndex(e.value, -1) {
				e.active = append(e.active, span{at[0], at[1]})
			}
			out = append(out, e)
		}
		line += bytes.Count(text[:size], []byte{'\n'})
		text = text[size:]
	}
	return out, nil
}
