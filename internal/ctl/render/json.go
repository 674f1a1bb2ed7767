package render

import (
	"encoding/json"
	"regexp"
	"strings"

	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

var jsonLanguage = language{
	name: "JSON", files: jsonFiles, filters: []dotenv.Filter{dotenv.JSON}, scan: scanJSON,
	begins: func(text string) bool { return jsonStart.MatchString(text) },
}

var (
	jsonFiles = extension(`json[c5l]?|ndjson`)
	jsonStart = regexp.MustCompile(`^\s*(\{|\[\s*["{\[])`)

	// looseJSONStart is enough for a file that is named as JSON.
	looseJSONStart = regexp.MustCompile(`^\s*([{\["/]|` + markerPrefix + `\d*\s*$)`)
)

// scanJSON reads tokens only, since many files that are named as JSON have comments or several documents.
// A text without such a name has to be valid.
func scanJSON(s *scan, h hints) error {
	named := h.isNamed(jsonFiles) && looseJSONStart.MatchString(s.text)
	if !named && !isStrictJSON(s.text, h) {
		return errOtherLanguage
	}
	for at := 0; at < len(s.text); {
		raw := jsonToken(s.text[at:])
		from := at
		at += len(raw)
		switch {
		case strings.TrimSpace(raw) == "":
		case strings.HasPrefix(raw, "//"):
			s.addComment(raw, "")
		case strings.HasPrefix(raw, "/*"):
			s.addComment(raw, "*/")
		default:
			s.addJSON(from, raw)
		}
	}
	if len(s.fields) > 0 && strings.Contains(s.text, `"apiVersion"`) {
		s.escapeForKubernetes()
	}
	return nil
}

// escapeForKubernetes doubles the dollar signs in those strings of JSON in which Kubernetes expands them, and marks
// those that it decodes. It finds them with the YAML scan, since JSON is YAML too.
func (s *scan) escapeForKubernetes() {
	asYAML := scan{text: s.text}
	if scanYAML(&asYAML, hints{}) != nil {
		return
	}
	expanded := map[string]bool{}
	decoded := map[string]bool{}
	for _, f := range asYAML.fields {
		expanded[f.text] = f.kubernetes
		decoded[f.text] = f.base64
	}
	for _, f := range s.fields {
		f.base64 = decoded[f.text]
		if expanded[f.text] {
			f.expands, f.write = nil, doublingDollars(f, kubernetesVariable)
		}
	}
}

// isStrictJSON reports whether a text is valid JSON. A lone string or number counts only if a filter says JSON.
func isStrictJSON(text string, h hints) bool {
	return (jsonStart.MatchString(text) || h.uses(dotenv.JSON)) && json.Valid([]byte(text))
}

func (s *scan) addComment(text, closer string) {
	if hasMarker(text) {
		s.fields = append(s.fields, comment(text, closer))
	}
}

func (s *scan) addJSON(from int, raw string) {
	text, isString := jsonString(raw)
	if !isString {
		text = raw
	}
	s.addToOutline(asUTF8(text))
	if !hasMarker(raw) || !isString && strings.ContainsAny(raw, `"'`) {
		return
	}
	l := literal{language: "JSON", from: from, raw: raw, text: text, read: readJSON}
	f := &field{text: text, expands: bracedVariable, bare: bareIfWhole(raw)}
	if isString {
		l.escape = inDoubleQuotes
	}
	f.write = l.write
	s.fields = append(s.fields, f)
}

// jsonToken returns the string, comment, word or single byte with which a text begins.
func jsonToken(text string) string {
	through := func(closer string) string {
		if end := strings.Index(text[2:], closer); end >= 0 {
			return text[:2+end+len(closer)]
		}
		return text
	}
	switch {
	case strings.HasPrefix(text, "//"):
		return through("\n")
	case strings.HasPrefix(text, "/*"):
		return through("*/")
	case text[0] == '"', text[0] == '\'':
		return text[:closingQuote(text, 1, text[0])]
	}
	if end := strings.IndexAny(text, " \t\r\n\"{}[],:/"); end >= 0 {
		return text[:max(end, 1)]
	}
	return text
}

// closingQuote returns the offset after the first unescaped quote from at on, or the text's length.
func closingQuote(text string, at int, quote byte) int {
	for ; at < len(text); at++ {
		switch text[at] {
		case '\\':
			at++
		case quote:
			return at + 1
		}
	}
	return len(text)
}

func jsonString(raw string) (text string, ok bool) {
	ok = strings.HasPrefix(raw, `"`) && json.Unmarshal([]byte(raw), &text) == nil
	return text, ok
}

func readJSON(raw string) (string, bool) {
	if strings.HasPrefix(raw, `"`) {
		return jsonString(raw)
	}
	return raw, hasMarker(raw) || keptNumber.MatchString(raw)
}
