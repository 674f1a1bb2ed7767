package render

import (
	"encoding/binary"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

var xmlLanguage = language{
	name: "XML", files: extension(`xml|config|plist|pom|props|pubxml|[a-z]{2}proj`), filters: []dotenv.Filter{dotenv.XML}, scan: scanXML,
	begins: func(text string) bool { return xmlDeclaration.MatchString(text) },
}

var (
	xmlDeclaration = regexp.MustCompile(`^\s*<\?xml\s[^>]*\?>`)
	xmlEncoding    = regexp.MustCompile(`encoding\s*=\s*["']([^"']*)`)
	xmlVersion11   = regexp.MustCompile(`version\s*=\s*["']1\.1`)
)

// declaredEncoding returns the encoding that a document declares, in lower case, or "".
func declaredEncoding(text string) string {
	if m := xmlEncoding.FindStringSubmatch(xmlDeclaration.FindString(text)); m != nil {
		return strings.ToLower(m[1])
	}
	return ""
}

// encoderOf returns the encoder for the result of a template.
// That is UTF-8, unless the template is XML in UTF-16 and declares so, in which case a parser would refuse UTF-8.
func encoderOf(saved []byte, text string) func(string) []byte {
	if !textfile.IsUTF16(saved) || !strings.HasPrefix(declaredEncoding(text), "utf-16") {
		return func(result string) []byte { return []byte(result) }
	}
	var order binary.AppendByteOrder = binary.LittleEndian
	if saved[0] == 0xfe {
		order = binary.BigEndian
	}
	return func(result string) (out []byte) {
		for _, unit := range utf16.Encode([]rune("\ufeff" + result)) {
			out = order.AppendUint16(out, unit)
		}
		return out
	}
}

// xmlScan is a scan of XML.
type xmlScan struct {
	*scan
	needsReference func(rune) bool // The document's encoding or version cannot hold that character itself.
}

func scanXML(s *scan, _ hints) error {
	if !strings.HasPrefix(strings.TrimLeft(s.text, blanks), "<") {
		return errOtherLanguage
	}
	declaration, encoding := xmlDeclaration.FindString(s.text), declaredEncoding(s.text)
	isUTF8 := encoding == "" || encoding == "utf-8" || encoding == "utf8"
	is11 := xmlVersion11.MatchString(declaration)
	x := xmlScan{s, func(r rune) bool {
		return !isUTF8 && r >= utf8.RuneSelf || is11 && (0x7f <= r && r < 0xa0 || r == 0x2028)
	}}
	text := asUTF8(s.text[len(declaration):]) // Go's parser knows neither other encodings nor version 1.1.
	d := xml.NewDecoder(strings.NewReader(text))
	d.Strict = false // for the entities of a DTD
	s.addToOutline(declaration)
	for {
		from := d.InputOffset()
		token, err := d.RawToken()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		switch token := token.(type) {
		case xml.Comment:
			s.addComment(string(token), "--")
		case xml.CharData: // An empty value leaves no token, and one in CDATA may leave several.
			s.outline.Write(token)
			x.add(string(token), strings.HasPrefix(text[from:], "<![CDATA["), nil)
		case xml.StartElement:
			s.addToOutline("<", token.Name.Space, token.Name.Local)
			bare := bareAttributes(text[from:d.InputOffset()])
			for _, a := range token.Attr {
				s.addToOutline(a.Name.Space, a.Name.Local, a.Value)
				x.add(a.Value, false, bare)
			}
			s.addToOutline(">")
		default:
			s.addToOutline(fmt.Sprintf("%T%s", token, token), "")
		}
	}
}

// bareAttributes returns the indexes of the references of a tag that are attributes without quotes.
func bareAttributes(tag string) map[int]bool {
	bare := map[int]bool{}
	var quote byte
	done := 0
	for at, index := range markersIn(tag) {
		for ; done < at; done++ {
			if c := tag[done]; c == quote {
				quote = 0
			} else if quote == 0 && (c == '"' || c == '\'') {
				quote = c
			}
		}
		bare[index] = quote == 0
	}
	return bare
}

// add adds the text of an element, for which bare is nil, or that of an attribute.
func (x xmlScan) add(text string, inCDATA bool, bare map[int]bool) {
	if !hasMarker(text) {
		return
	}
	write := func(all substitutions) string {
		closesCDATA := inCDATA && strings.Contains(all.in(text, intended), "]]>")
		for _, f := range all {
			escaped, representable := x.escape(f.intended)
			holdsItself := !strings.ContainsFunc(f.intended, x.needsReference) && !strings.Contains(f.intended, "\r")
			switch {
			case !representable:
				return cannotHold("XML")
			case bare[f.index] && f.quoted != "" && f.onlyQuoted() && escaped == f.intended:
				f.written = f.quoted
			case bare[f.index]:
				f.written = `"` + escaped + `"`
			case inCDATA && holdsItself && !closesCDATA:
				f.written = f.intended
			case inCDATA:
				f.written = "]]>" + escaped + "<![CDATA["
			case f.needsNoEscape && holdsItself && f.Filter != dotenv.XML && (bare != nil || !strings.Contains(f.intended, "]]>")):
				f.written = f.intended
			default:
				f.written = escaped
			}
		}
		return ""
	}
	x.fields = append(x.fields, &field{text: text, expands: bracedVariable, write: write, bare: func(index int) bool { return bare[index] }})
}

func (x xmlScan) escape(value string) (_ string, representable bool) {
	escaped, representable := dotenv.XML.Apply([]byte(value))
	var out strings.Builder
	for _, r := range string(escaped) {
		if x.needsReference(r) {
			fmt.Fprintf(&out, "&#x%X;", r)
		} else {
			out.WriteRune(r)
		}
	}
	return out.String(), representable
}
