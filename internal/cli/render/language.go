package render

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
	"mvdan.cc/sh/v3/syntax"

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/dotenv"
)

// language is a syntax in which a result can be parsed again.
type language struct {
	name       string
	filter     dotenv.Filter
	extensions []string
	start      *regexp.Regexp
	advice     string

	// outline returns the structure of a text with its decoded strings, or false if the text is malformed.
	outline func(text []byte) (string, bool)
}

var languages = []language{
	{
		name: "JSON", filter: dotenv.JSON, start: regexp.MustCompile(`^\s*[{\[]`), outline: jsonOutline,
		advice: "make it a whole value, with | json",
	},
	{
		name: "YAML", filter: dotenv.YAML, start: regexp.MustCompile(`^(%YAML|---\s)`), outline: yamlOutline,
		extensions: []string{"yaml", "yml"}, advice: "make it a whole value, with | yaml",
	},
	{
		name: "XML", filter: dotenv.XML, start: regexp.MustCompile(`^\s*<\?xml`), outline: xmlOutline,
		extensions: []string{"xml"}, advice: "use | xml, outside comments and CDATA",
	},
	{
		name: "a shell", filter: dotenv.Shell, start: regexp.MustCompile(`^#!.*\b(ba|da|k|z)?sh\b`), outline: shellOutline,
		extensions: []string{"sh", "bash"}, advice: "use | sh, outside quotes and here-documents",
	},
}

func jsonOutline(text []byte) (string, bool) {
	var out strings.Builder
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	for {
		token, err := d.Token()
		if err != nil {
			return out.String(), json.Valid(text)
		}
		fmt.Fprintf(&out, "\x00%v", token)
	}
}

// yamlNumber matches the numbers of YAML 1.1 and 1.2 in any size. Go's parser takes one that overflows for
// text, but those of Python and Node do not.
const yamlNumber = `[-+]?(0x[0-9a-f_]+|0o[0-7_]+|0b[01_]+|[0-9_]+(:[0-5]?[0-9])*(\.[0-9_]*)?(e[-+]?[0-9]+)?)`

// Without quotes YAML converts what matches yamlTyped, as 0123 to 83 or "no" to false. What matches yamlKept
// is converted too, but keeps its spelling.
var (
	yamlTyped = lazy.Regexp(`^(?i:y|n|yes|no|on|off|` + yamlNumber + `)$`)
	yamlKept  = lazy.Regexp(`^(true|false|0|[1-9][0-9]{0,17}|(0|[1-9][0-9]{0,6})\.[0-9]{0,6}[1-9])$`)
)

func yamlOutline(text []byte) (string, bool) {
	var out strings.Builder
	var walk func(*yaml.Node)
	walk = func(n *yaml.Node) {
		plain := n.Kind == yaml.ScalarNode && n.Style == 0
		typed := n.ShortTag() != "!!str" || yamlTyped().MatchString(n.Value)
		converted := plain && typed && !yamlKept().MatchString(n.Value) && !strings.Contains(n.Value, markerPrefix)
		fmt.Fprintf(&out, "\x00%d %d %t %s", n.Kind, len(n.Content), converted, n.Value)
		for _, child := range n.Content {
			walk(child)
		}
	}
	d := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var document yaml.Node
		if err := d.Decode(&document); err != nil {
			return out.String(), err == io.EOF
		}
		walk(&document)
	}
}

func xmlOutline(text []byte) (string, bool) {
	var out strings.Builder
	d := xml.NewDecoder(bytes.NewReader(text))
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	for {
		token, err := d.Token()
		if err != nil {
			return out.String(), err == io.EOF
		}
		switch token := token.(type) {
		case xml.Comment:
		case xml.CharData: // An empty value leaves no token.
			out.Write(token)
		default:
			fmt.Fprintf(&out, "\x00%T%s\x00", token, token)
		}
	}
}

func shellOutline(text []byte) (string, bool) {
	const notCR = "\ue00d" // The parser drops a CR before a line end, which a shell keeps.
	text = bytes.ReplaceAll(text, []byte("\r"), []byte(notCR))
	file, err := syntax.NewParser().Parse(bytes.NewReader(text), "")
	if err != nil {
		return "", false
	}
	var out strings.Builder
	syntax.Walk(file, func(n syntax.Node) bool {
		switch n := n.(type) {
		case nil, *syntax.DblQuoted: // A word is the same however its pieces are quoted.
		case *syntax.Lit:
			out.WriteString(n.Value)
		case *syntax.SglQuoted:
			out.WriteString(n.Value)
		default:
			fmt.Fprintf(&out, "\x00%T\x00", n)
		}
		return true
	})
	return strings.ReplaceAll(out.String(), notCR, "\r"), true
}
