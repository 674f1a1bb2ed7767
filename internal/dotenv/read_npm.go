package dotenv

import (
	"bytes"
	"regexp"

	"github.com/dsvault/dsv"
)

// jsGrammar reads as the npm packages do. util.parseEnv of node agrees on what the
// dialects write.
type jsGrammar struct {
	node  bool // as node itself, to which \r is two characters
	fills bool // as dotenvx: all but single quotes are looked into for $
	next  bool // as Next.js: it fills variables in whatever the quotes, and in what it has filled in, but for \$
}

var nextDollar = regexp.MustCompile(`\\?\$`)
var lookedUp = regexp.MustCompile(`^(encrypted:|op://|bw://)`) // by dotenvx, which may then run what it finds

// jsLine is the expression of dotenv 18 itself.
var jsLine = regexp.MustCompile("(?m)^\\s*(?:export\\s+)?([\\w.-]+)(?:\\s*=\\s*?|:\\s+?)(\\s*'(?:\\\\'|[^'])*'|\\s*\"(?:\\\\\"|[^\"])*\"|\\s*`(?:\\\\`|[^`])*`|[^#\\r\\n]+)?\\s*(?:#.*)?$")

func (g jsGrammar) entries(text []byte) (out []entry, _ []dsv.Fault) {
	text = unixLines(text)
	line, at := 1, 0
	for _, m := range jsLine.FindAllSubmatchIndex(text, -1) {
		line, at = line+bytes.Count(text[at:m[2]], []byte{'\n'}), m[2]
		e := entry{name: string(text[m[2]:m[3]]), line: line}
		var raw []byte
		if m[4] >= 0 {
			raw = bytes.TrimSpace(text[m[4]:m[5]])
		}
		quote := byte(0)
		if n := len(raw); n > 1 && bytes.IndexByte([]byte("'\"`"), raw[0]) >= 0 && raw[n-1] == raw[0] {
			quote, raw = raw[0], raw[1:n-1]
		}
		e.value = bytes.Clone(raw)
		if quote == '"' {
			e.value = bytes.ReplaceAll(e.value, []byte(`\n`), []byte{'\n'})
		}
		if quote == '"' && !g.node {
			e.value = bytes.ReplaceAll(e.value, []byte(`\r`), []byte{'\r'})
		}
		if g.next {
			e.value = nextDollar.ReplaceAllFunc(e.value, func(m []byte) []byte { return m[1:] }) // a bare $ is lost
		}
		if g.fills && quote != '\'' {
			e.value = bytes.ReplaceAll(e.value, []byte(`\$`), []byte{'$'})
			var places []int
			for i, c := range e.value {
				if c == '$' || c == '`' {
					places = append(places, i)
				}
			}
			e.active = expansions(e.value, places)
		}
		out = append(out, e)
	}
	return out, nil
}

// unixLines is text with LF for every line end.
func unixLines(text []byte) []byte {
	return bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte{'\n'}), []byte{'\r'}, []byte{'\n'})
}
