package secretfile

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	spelling "github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/base/yamlfile"
	"github.com/dsvault/dsv/internal/protocol/carried"
)

// attributesTag marks a YAML list of a value and its attributes:
//
//	db: !dsv/secret ["{\"user\":\"app\"}", {json: true, expires: "2027-01-31T02:00:00Z", labels: {team: a}}]
//
// It is a list because a program that does not know the tag refuses a list, but would take an object for a namespace.
const attributesTag = "!dsv/secret"

// Attributes are what a secret has beside its value.
type Attributes struct {
	carried.Properties
	Labels dsv.Labels

	TTLSeconds int64 // as in dsv.Found
}

// AppendYAML appends the line of a YAML file from which Read gets exactly this name, value and attributes.
func AppendYAML(text []byte, name string, value []byte, with Attributes) []byte {
	text = append(strconv.AppendQuote(text, name), ": "...)
	// As a plain value, a secret named kind could make the file a Kubernetes manifest.
	if with == (Attributes{}) && name != "kind" {
		return append(appendScalar(text, value), '\n')
	}
	text = appendScalar(append(text, attributesTag+" ["...), value)
	text = fmt.Appendf(text, ", {json: %t", with.JSON)
	if !with.Expires.IsZero() {
		text = fmt.Appendf(text, ", expires: %q", with.Expires.String())
	}
	if with.TTLSeconds > 0 {
		text = fmt.Appendf(text, ", ttl_seconds: %d", with.TTLSeconds)
	}
	if !with.Due.IsZero() {
		text = fmt.Appendf(text, ", due: %q", with.Due.String())
	}
	if !with.Labels.IsZero() {
		text = append(text, ", labels: {"...)
		separator := ""
		for label, value := range with.Labels.All() {
			text = fmt.Appendf(text, "%s%q: %q", separator, label, value)
			separator = ", "
		}
		text = append(text, '}')
	}
	return append(text, "}]\n"...)
}

// appendScalar appends text in double quotes, and other bytes in base64. YAML has every escape that Go writes for
// valid UTF-8, with the same meaning.
func appendScalar(text, value []byte) []byte {
	if utf8.Valid(value) {
		return strconv.AppendQuote(text, string(value))
	}
	return base64.StdEncoding.AppendEncode(append(text, "!!binary "...), value)
}

// fieldWithAttributes is field for a member that has attributesTag.
func (m member) fieldWithAttributes(path []string) Field {
	list := m.value.Content
	if m.value.Kind != yaml.SequenceNode || len(list) != 2 || list[0].Kind != yaml.ScalarNode {
		f := Field{Line: m.line, Path: append(slices.Clip(path), m.name)}
		f.Fault = "has the tag " + attributesTag + ", but is not a list of a value and its attributes"
		return f
	}
	m.value = list[0]
	f := m.field(path)
	var ok bool
	f.Attributes, ok = readAttributes(list[1])
	if !ok {
		f.Fault = "has attributes that cannot be read: there are json (true or false), expires and due (RFC 3339), ttl_seconds beside expires, and labels"
	}
	return f
}

func readAttributes(object *yaml.Node) (with Attributes, ok bool) {
	var given struct {
		JSON    bool
		Expires string
		Due     string
		TTL     uint32 `yaml:"ttl_seconds"`
		Labels  map[string]string
	}
	d := yamlfile.Decoder{SkipNull: true}
	if d.Decode(object, &given) != nil || given.TTL > 0 && given.Expires == "" {
		return with, false
	}
	with.JSON = given.JSON
	with.TTLSeconds = int64(given.TTL)
	for date, text := range map[*dsv.Time]string{&with.Expires: given.Expires, &with.Due: given.Due} {
		if text == "" {
			continue
		}
		at, err := spelling.Timestamp(text)
		if err != nil {
			return with, false
		}
		date.Time = at.UTC()
	}
	labels, err := dsv.LabelsOf(given.Labels)
	with.Labels = labels
	return with, err == nil
}
