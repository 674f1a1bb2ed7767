package dotenv

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"slices"
	"strings"
	"unicode/utf8"
)

// script is the layout of a shell script of assignments, with every value in single quotes.
type script struct {
	head, equals string // before a name, and between it and the value
	quotes       string // the characters that must be escaped in a value
	escape       string // what precedes them; "" doubles the character
	bom          bool   // without a byte order mark, non-ASCII characters are misread
}

var (
	fishLayout = &script{head: "set -gx ", equals: " '", quotes: `'\`, escape: `\`}
	// PowerShell takes typographic quotes for quotes too.
	powershellLayout = &script{head: "${env:", equals: "} = '", quotes: "'\u2018\u2019\u201a\u201b", bom: true}
)

func (s *script) write(_ string, all []entry) []byte {
	var out []byte
	notASCII := func(r rune) bool { return r >= utf8.RuneSelf }
	if s.bom && slices.ContainsFunc(all, func(e entry) bool { return bytes.ContainsFunc(e.value, notASCII) }) {
		out = []byte(bom)
	}
	for _, e := range all {
		out = append(append(append(out, s.head...), e.name...), s.equals...)
		for rest := e.value; len(rest) > 0; { // a string would be a copy that nobody wipes
			r, n := utf8.DecodeRune(rest)
			rest = rest[n:]
			if strings.ContainsRune(s.quotes, r) {
				out = append(out, cmp.Or(s.escape, string(r))...)
			}
			out = utf8.AppendRune(out, r)
		}
		out = append(out, "'\n"...)
	}
	return out
}

// writeGitHub writes the file that GITHUB_ENV names: NAME<<END, the value, END.
func writeGitHub(_ string, all []entry) []byte {
	var out []byte
	for _, e := range all {
		end := "DSV_END"
		for bytes.Contains(e.value, []byte(end)) {
			end += "_" + rand.Text() // The suffix is random, so no value can be crafted to prolong this loop.
		}
		out = append(append(out, e.name+"<<"+end+"\n"...), e.value...)
		out = append(out, "\n"+end+"\n"...)
	}
	return out
}

// githubName reports whether a step of a GitHub workflow may set a name.
func githubName(s string) bool {
	return !strings.HasPrefix(s, "GITHUB_") && !strings.HasPrefix(s, "RUNNER_") && s != "NODE_OPTIONS"
}
