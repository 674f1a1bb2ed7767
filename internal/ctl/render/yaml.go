package render

import (
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

var yamlLanguage = language{
	name: "YAML", files: extension(`ya?ml`), filters: []dotenv.Filter{dotenv.YAML, dotenv.Compose}, scan: scanYAML,
	begins: func(text string) bool {
		startsLine := func(word string) bool { return strings.HasPrefix(text, word) || strings.Contains(text, "\n"+word) }
		return yamlStart.MatchString(text) || !shebang.MatchString(text) && (startsLine("services:") || startsLine("apiVersion:"))
	},
}

var yamlStart = regexp.MustCompile(`^(%YAML|---\s|#cloud-config)`)

// yamlNumber matches the numbers of YAML 1.1 and 1.2 in any size. Go's parser takes one that overflows for
// text, but those of Python and Node do not.
const yamlNumber = `[-+]?(0x[0-9a-f_]+|0o[0-7_]+|0b[01_]+|[0-9_]+(:[0-5]?[0-9])*(\.[0-9_]*)?(e[-+]?[0-9]+)?)`

// Without quotes YAML converts what matches yamlTyped, as 0123 to 83 or "no" to false. What matches yamlKept
// is converted too, but keeps its spelling.
var (
	yamlTyped = lazy.Regexp(`^(?i:y|n|yes|no|on|off|\d{4}-\d\d?-\d\d?([t ]\d.*)?|` + yamlNumber + `)$`)
	yamlKept  = lazy.Regexp(`^(true|false|0|-?[1-9][0-9]{0,17}|(0|[1-9][0-9]{0,6})\.[0-9]{0,6}[1-9])$`)

	// yamlWord matches what all parsers read alike as a whole scalar without quotes.
	yamlWord = regexp.MustCompile(`^[\w/+.~-][\w./+=:@!~%-]*$`)

	// flowSyntax is text to Go's parser in a scalar between brackets, but not to PyYAML, which also refuses a tab.
	flowSyntax = regexp.MustCompile(`\?|:$`)
)

// isConverted reports whether a reader would not get the text of a node, but a number, a date or a boolean.
func isConverted(n *yaml.Node) bool {
	if n.Kind != yaml.ScalarNode || n.Style != 0 || hasMarker(n.Value) {
		return false
	}
	return (n.ShortTag() != "!!str" || yamlTyped().MatchString(n.Value)) && !yamlKept().MatchString(n.Value)
}

// yamlScan is the state of a scan of YAML at one node.
type yamlScan struct {
	*scan
	offsets map[int]int // of the markers, by their index
	byNode  map[*yaml.Node]*field
	decoded map[*yaml.Node]bool // by way of an alias
	reader  yamlReader
	forHelm bool // the text is named like the values of a chart

	keys     []string     // that lead to the node
	siblings []*yaml.Node // before it in its sequence
	depth    int
	inList   bool
	inFlow   bool
	isKey    bool
	inBase64 bool
}

// scanYAML must judge a text as the programs that read it do, so it parses with version 3 of the library. Version 4
// takes keys of any length, which those refuse, and refuses a comment directly after a quote, which they take.
func scanYAML(s *scan, h hints) error {
	y := yamlScan{scan: s, offsets: map[int]int{}, forHelm: h.isNamed(helmFiles)}
	y.byNode = map[*yaml.Node]*field{}
	y.decoded = map[*yaml.Node]bool{}
	for at, index := range markersIn(s.text) {
		y.offsets[index] = at
	}
	d := yaml.NewDecoder(strings.NewReader(s.text))
	for {
		var document yaml.Node
		if err := d.Decode(&document); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return tooDeepIf(err, "exceeded max depth")
		}
		for _, root := range document.Content {
			y.reader = yamlReaderOf(root, h)
			y.walk(root)
		}
	}
}

func (y yamlScan) walk(n *yaml.Node) {
	y.addToOutline(strconv.Itoa(int(n.Kind)), strconv.Itoa(len(n.Content)), strconv.FormatBool(isConverted(n)), n.Value)
	// Any prose parses as one scalar, so that proves nothing.
	isProse := y.depth == 0 && n.Style == 0 && len(n.Value) != markerSize
	if n.Kind == yaml.ScalarNode && hasMarker(n.Value) && !isProse {
		y.addScalar(n)
	}
	if n.Kind == yaml.AliasNode && y.inBase64 {
		y.markDecoded(n.Alias)
	}
	y.depth++
	y.inFlow = y.inFlow || n.Style&yaml.FlowStyle != 0
	y.inList = n.Kind == yaml.SequenceNode
	y.keys = y.keys[max(0, len(y.keys)-maxKeys):]
	for i, child := range n.Content {
		below := y
		below.siblings = n.Content[:i]
		below.isKey = !y.inList && i%2 == 0
		if !y.inList && !below.isKey {
			below.keys = append(y.keys[:len(y.keys):len(y.keys)], n.Content[i-1].Value)
			below.inBase64 = y.inBase64 || y.holdsBase64(n, n.Content[i-1].Value)
		}
		below.walk(child)
	}
}

// markDecoded marks the fields in and below a node that an alias repeats in a place for base64.
func (y yamlScan) markDecoded(n *yaml.Node) {
	if n == nil || y.decoded[n] {
		return
	}
	y.decoded[n] = true
	if f := y.byNode[n]; f != nil {
		f.base64 = true
	}
	y.markDecoded(n.Alias)
	for _, child := range n.Content {
		y.markDecoded(child)
	}
}

// maxKeys is how many of the keys above a node are needed to classify it.
const maxKeys = 3

// key returns the key that stands so many levels above the node's own, or "".
func (y yamlScan) key(above int) string {
	if y.isKey || above >= len(y.keys) {
		return ""
	}
	return y.keys[len(y.keys)-1-above]
}

func (y yamlScan) addScalar(n *yaml.Node) {
	from, to, found := y.span(n)
	if !found {
		return
	}
	raw := y.text[from:to]
	l := literal{language: "YAML", from: from, raw: raw, text: n.Value}
	f := &field{text: n.Value, name: y.key(0), command: y.command(), bare: bareIfWhole(raw)}
	switch {
	case n.Style&yaml.DoubleQuotedStyle != 0:
		l.escape = inDoubleQuotes
	case n.Style&yaml.SingleQuotedStyle != 0:
		l.escape = doubleApostrophes
	case n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0:
		f.block = true
		_, lines, _ := strings.Cut(raw, "\n")
		lines = strings.TrimLeft(lines, "\r\n")
		indent := lines[:len(lines)-len(strings.TrimLeft(lines, " "))]
		l.escape = func(value string) string { return strings.ReplaceAll(value, "\n", "\n"+indent) }
	}
	l.read = func(filled string) (string, bool) {
		isPlain := l.escape == nil && !strings.HasPrefix(filled, `"`) && !strings.HasPrefix(filled, "'")
		switch {
		case isPlain && len(raw) == markerSize && (!yamlWord.MatchString(filled) || y.needsQuotes(filled)):
			return "", false
		case isPlain && (strings.Contains(filled, "\t") || y.inFlow && flowSyntax.MatchString(filled)):
			return "", false
		}
		return readYAML(filled, y.inFlow, n.Style&yaml.TaggedStyle != 0)
	}
	f.write = l.write
	f.base64 = y.inBase64 && !y.isKey || n.Tag == "!!binary"
	y.setReader(f)
	y.byNode[n] = f
	y.fields = append(y.fields, f)
}

func doubleApostrophes(text string) string { return strings.ReplaceAll(text, "'", "''") }

// readYAML decodes one scalar. It is not ok if that would be converted, unless it has a tag that says how.
func readYAML(raw string, inFlow, tagged bool) (string, bool) {
	text := "k: " + raw + "\n"
	if inFlow {
		text = "{k: " + raw + "}"
	}
	var document yaml.Node
	if yaml.Unmarshal([]byte(text), &document) != nil || len(document.Content[0].Content) != 2 {
		return "", false
	}
	n := document.Content[0].Content[1]
	return n.Value, n.Kind == yaml.ScalarNode && (tagged || !isConverted(n))
}

var blockHeader = regexp.MustCompile(`(?:^|\s)([|>])[-+0-9]{0,2}(\s+#.*)?$`)

// span finds a scalar in the text, starting from its first marker.
// The parser reports no end, and its columns are not byte offsets.
func (y yamlScan) span(n *yaml.Node) (from, to int, found bool) {
	content := n.Value
	if n.Style&yaml.SingleQuotedStyle != 0 {
		content = "'" + doubleApostrophes(content) + "'"
	}
	var at, inContent int
	for offset, index := range markersIn(content) {
		at, found = y.offsets[index]
		inContent = offset
		break
	}
	if !found {
		return 0, 0, false
	}
	if n.Style&yaml.DoubleQuotedStyle != 0 {
		from = openingQuote(y.text, at)
		return from, closingQuote(y.text, at, '"'), from >= 0
	}
	from = skipVisible(y.text, at, -1, visibleBytes(content[:inContent]))
	to = skipVisible(y.text, at, +1, visibleBytes(content[inContent:]))
	if n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) == 0 {
		return from, to, true
	}
	above := strings.TrimRight(y.text[:from], blanks)
	lineStart := strings.LastIndexByte(above, '\n') + 1
	header := blockHeader.FindStringSubmatchIndex(above[lineStart:])
	if header == nil {
		return 0, 0, false
	}
	return lineStart + header[2], len(y.text) - len(strings.TrimLeft(y.text[to:], " \t")), true
}

const blanks = " \t\r\n"

func isVisible(c byte) bool { return strings.IndexByte(blanks, c) < 0 }

func visibleBytes(text string) (count int) {
	for i := range len(text) {
		if isVisible(text[i]) {
			count++
		}
	}
	return count
}

// skipVisible advances from the offset at over count visible bytes, forward or backward as step says.
func skipVisible(text string, at, step, count int) int {
	for ; count > 0; at += step {
		next := min(at, at+step)
		if next < 0 || next >= len(text) {
			break
		}
		if isVisible(text[next]) {
			count--
		}
	}
	return at
}

// openingQuote returns the offset of the last double quote before at that no backslash escapes, or -1.
func openingQuote(text string, at int) int {
	for {
		at = strings.LastIndexByte(text[:at], '"')
		if at < 0 || (at-len(strings.TrimRight(text[:at], `\`)))%2 == 0 {
			return at
		}
	}
}
