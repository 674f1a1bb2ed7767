package render

import (
	"regexp"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

var tomlLanguage = language{name: "TOML", files: extension(`toml`), filters: []dotenv.Filter{dotenv.TOML}, scan: scanTOML}

func scanTOML(s *scan, _ hints) error {
	p := unstable.Parser{KeepComments: true}
	p.Reset([]byte(s.text))
	for p.NextExpression() {
		for n := p.Expression(); n.Valid(); n = n.Next() {
			s.addTOML(n, "")
		}
	}
	return tooDeepIf(p.Error(), "nested more than")
}

// addTOML adds a node and its children. key is the one under which it stands.
func (s *scan) addTOML(n *unstable.Node, key string) {
	from := int(n.Raw.Offset)
	raw, text := s.text[from:from+int(n.Raw.Length)], string(n.Data)
	switch n.Kind {
	case unstable.Comment:
		s.addComment(text, "")
	case unstable.KeyValue, unstable.Table, unstable.ArrayTable, unstable.Array, unstable.InlineTable:
		if n.Kind == unstable.KeyValue {
			for parts := n.Key(); parts.Next(); {
				key = string(parts.Node().Data)
			}
		}
		s.addToOutline(n.Kind.String())
		for children := n.Children(); children.Next(); {
			s.addTOML(children.Node(), key)
		}
		s.addToOutline("end")
	case unstable.Key: // A value may hold several parts of a dotted key.
		s.outline.WriteString("." + text)
		if raw != text {
			s.addTOMLString(from, raw, text, "")
		}
	default:
		s.addToOutline(text)
		s.addTOMLString(from, raw, text, key)
	}
}

func (s *scan) addTOMLString(from int, raw, text, key string) {
	if !hasMarker(raw) {
		return
	}
	l := literal{language: "TOML", from: from, raw: raw, text: text, read: readTOML}
	if raw[0] == '"' {
		l.escape = inDoubleQuotes
	}
	s.fields = append(s.fields, &field{
		text: text, name: key, block: strings.Contains(raw, "\n"), command: commandUnder(key),
		bare: bareIfWhole(raw), expands: anyVariable, write: l.write,
	})
}

var tomlDate = regexp.MustCompile(`^\d{4}-\d\d-\d\d(T\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)?)?$`)

func readTOML(raw string) (string, bool) {
	if !strings.HasPrefix(raw, `"`) && !strings.HasPrefix(raw, "'") {
		return raw, hasMarker(raw) || keptNumber.MatchString(raw) || tomlDate.MatchString(raw)
	}
	var p unstable.Parser
	p.Reset([]byte("k = " + raw))
	if !p.NextExpression() {
		return "", false
	}
	value := p.Expression().Value()
	return string(value.Data), int(value.Raw.Length) == len(raw)
}
