package dotenv

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// Filter encodes or quotes the value of a reference. The empty Filter leaves it as it is.
type Filter string

// These are the filters. A .env file allows only the first two, because its dialect does the quoting.
const (
	Base64 Filter = "b64"
	JSON   Filter = "json" // a string, with its quotes
	YAML   Filter = "yaml" // a scalar on one line, with its double quotes
	XML    Filter = "xml"  // the text of an element or an attribute, without quotes
	Shell  Filter = "sh"   // one word of a POSIX shell, with its single quotes
	Raw    Filter = "raw"  // the value as it is, wherever it stands
	TOML   Filter = "toml" // a basic string, with its quotes
)

// These filters name the program that reads a template.
// Their output depends on the context in the template, so Apply ignores them.
const (
	Text         Filter = "text" // any program that takes the string literally
	Compose      Filter = "compose"
	Properties   Filter = "properties"
	MySQL        Filter = "mysql"
	PHP          Filter = "php"
	Git          Filter = "git"
	ConfigParser Filter = "configparser"
	GoINI        Filter = "goini"
)

// Apply returns the filtered value. It is not ok if the filter's language cannot hold the value.
func (f Filter) Apply(value []byte) (_ []byte, ok bool) {
	switch f {
	case Base64:
		return base64.StdEncoding.AppendEncode(nil, value), true
	case JSON:
		text, _ := json.Marshal(string(value)) // A string always encodes.
		return text, utf8.Valid(value)
	case YAML, TOML:
		return appendJSON(nil, value), utf8.Valid(value)
	case XML:
		var text bytes.Buffer
		_ = xml.EscapeText(&text, value) // A Buffer takes everything.
		replacement := []byte(string(utf8.RuneError))
		return text.Bytes(), bytes.Count(text.Bytes(), replacement) == bytes.Count(value, replacement)
	case Shell:
		quote := []byte("'")
		return slices.Concat(quote, bytes.ReplaceAll(value, quote, []byte(`'"'"'`)), quote), bytes.IndexByte(value, 0) < 0
	}
	return value, true
}

// filtersAt matches what may follow the name in secret(). It is applied to at most maxFilters bytes.
var filtersAt = lazy.Regexp(`^(?: *\| *default +("[^"$\\\r\n]*"|'[^'$\\\r\n]*'))?` +
	`(?: *\| *(b64|json|yaml|xml|shell|sh|raw|toml|text|compose|properties|mysql|php|git|configparser|goini))?` +
	`(?: *\| *(urlencode|file))? *\)`)

const maxFilters = 1024

// setFilters takes the filters from a match of filtersAt.
func (r *Ref) setFilters(match [][]byte) {
	if quoted := match[1]; quoted != nil {
		r.HasDefault = true
		r.defaultValue = string(quoted[1 : len(quoted)-1])
	}
	r.Filter = Filter(match[2])
	if r.Filter == "shell" {
		r.Filter = Shell
	}
	r.Encoded = string(match[3]) == "urlencode"
	r.AsFile = string(match[3]) == "file"
}

// filters returns the filters of r as they are written in a file.
func (r Ref) filters() (text string) {
	if r.HasDefault {
		text = fmt.Sprintf(" | default %q", r.defaultValue)
	}
	if r.Filter != "" {
		text += " | " + string(r.Filter)
	}
	if r.Encoded {
		text += " | urlencode"
	}
	if r.AsFile {
		text += " | file"
	}
	return text
}
