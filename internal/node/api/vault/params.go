package vault

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"math"
	"mime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/parse"
)

const (
	// maxParams bounds a body without an entry, in bytes. It fits the largest custom metadata, all in escapes.
	maxParams = 256 << 10

	mediaMergePatch = "application/merge-patch+json"
)

// params are the parameters of a request. Clients send numbers and booleans also as strings, and null for zero.
// A getter returns zero for a parameter that is absent or malformed, and err keeps the first fault.
type params struct {
	jsonNode
	err error
}

// readParams reads the body as a JSON object, whatever Content-Type says: clients send none, or a wrong one.
func (c *call) readParams(limit int) (_ *params, err error) {
	if c.Route.Method == patch {
		given := c.Header("Content-Type")
		if media, _, _ := mime.ParseMediaType(given); media != mediaMergePatch {
			detail := fmt.Sprintf("PATCH requires Content-Type of %s, provided %s", mediaMergePatch, given)
			return nil, dsv.E(dsv.KindUnsupportedMedia, dsv.CodeUnsupportedMedia, detail)
		}
	}
	if c.body, err = c.ReadBody(limit, "the request"); err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(c.body.Reveal())) == 0 {
		return &params{}, nil
	}
	body, err := c.parse(c.body.Reveal())
	if err != nil {
		return nil, err
	}
	if !body.isObject() && !body.isNull() {
		return nil, invalid("failed to decode JSON input: the body is not an object")
	}
	return &params{jsonNode: body}, nil
}

// query returns the parameters of the URL.
func (c *call) query() *params {
	p := &params{}
	if c.R.URL.RawQuery == "" {
		return p
	}
	for name, values := range c.R.URL.Query() {
		p.members = append(p.members, jsonMember{name, jsonNode{kind: '"', raw: encode(values[0])}})
	}
	return p
}

func (p *params) has(name string) bool { return p.get(name).given() }

func (p *params) refuse(name, reason string) {
	p.err = cmp.Or(p.err, invalid("error converting input for field %q: %s", name, reason))
}

// unknown returns the names of all other parameters than these, sorted.
func (p *params) unknown(known ...string) []string {
	var names []string
	for _, m := range p.members {
		if !slices.Contains(known, m.name) {
			names = append(names, m.name)
		}
	}
	slices.Sort(names)
	return names
}

// scalar returns a string, number, boolean or null as Vault converts it to a string.
func (n jsonNode) scalar() (text string, ok bool) {
	switch n.kind {
	case '"':
		unquoted, err := jsontext.AppendUnquote(nil, n.raw)
		return string(unquoted), err == nil
	case '0':
		return string(n.raw), true
	case 't':
		return "1", true
	case 'f':
		return "0", true
	}
	return "", n.isNull() || !n.given()
}

func (p *params) text(name string) string {
	text, ok := p.get(name).scalar()
	if !ok {
		p.refuse(name, "expected a single value")
	}
	return text
}

func (p *params) integer(name string) int {
	text := p.text(name)
	if text == "" {
		return 0
	}
	n, err := parse.Int(text, math.MinInt, math.MaxInt)
	if err != nil {
		p.refuse(name, "expected a whole number")
	}
	return int(n)
}

func (p *params) boolean(name string) bool {
	b, err := strconv.ParseBool(cmp.Or(p.text(name), "false"))
	if err != nil {
		p.refuse(name, "expected true or false")
	}
	return b
}

// duration reads a number of seconds or a duration such as "90d", in whole seconds.
func (p *params) duration(name string) time.Duration {
	d, err := parse.DurationOrSeconds(cmp.Or(p.text(name), "0"))
	if err != nil {
		p.refuse(name, "expected seconds, or a duration such as 90m or 30d")
		return 0
	}
	whole := d.Truncate(time.Second)
	if whole == 0 && d != 0 { // Zero would mean no limit at all.
		p.refuse(name, "expected at least one second")
	}
	return whole
}

// object reads an object, and treats null as an empty one.
func (p *params) object(name string) jsonNode {
	value := p.get(name)
	if value.isObject() {
		return value
	}
	if value.given() && !value.isNull() {
		p.refuse(name, "expected an object")
	}
	return emptyObject
}

// list reads an array of scalars, or one text with commas.
func (p *params) list(name string) []string {
	value := p.get(name)
	var texts []string
	if value.kind != '[' {
		for text := range strings.FieldsFuncSeq(p.text(name), func(r rune) bool { return r == ',' }) {
			texts = append(texts, strings.TrimSpace(text))
		}
		return texts
	}
	var items []json.RawMessage
	_ = json.Unmarshal(value.raw, &items) // It has been parsed as an array.
	for _, item := range items {
		text, ok := jsonNode{kind: jsontext.Value(item).Kind(), raw: item}.scalar()
		if !ok {
			p.refuse(name, "expected a list of single values")
			return nil
		}
		texts = append(texts, text)
	}
	return texts
}

// credential reads a string that is a secret, without the white space that a file leaves around it.
// The caller wipes it.
func (p *params) credential(name string) dsv.Secret {
	value := p.get(name)
	if !value.given() || value.isNull() {
		return dsv.Secret{}
	}
	text, err := jsontext.AppendUnquote(make([]byte, 0, len(value.raw)), value.raw)
	if err != nil {
		p.refuse(name, "expected a string")
	}
	return dsv.SecretOf(bytes.TrimSpace(text))
}
