package secretfile

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// These are the titles of the two columns, in lower case and without punctuation. An earlier one wins.
var (
	nameTitles  = []string{"name", "key", "secretname", "keyname", "variable", "variablename", "parameter", "parametername", "title", "path", "account"}
	valueTitles = []string{"value", "secretvalue", "parametervalue", "password", "loginpassword", "secret"}
)

// maxTitleLines is how many lines may stand above the header.
const maxTitleLines = 20

// csvHeader is the line that names the columns.
type csvHeader struct {
	line, end   int // its number, and the offset after it
	separator   rune
	padded      bool // a blank follows each separator
	titles      []string
	name, value int
}

// findCSVHeader returns the first line that has titles for a name and a value, or nil.
func findCSVHeader(text []byte) *csvHeader {
	h := &csvHeader{}
	for line := range bytes.Lines(text) {
		h.line++
		h.end += len(line)
		if h.line > maxTitleLines || len(line) > maxPath {
			break
		}
		for _, h.separator = range ",;\t|" {
			h.padded = h.separator != '\t' && bytes.Contains(line, []byte{byte(h.separator), ' '})
			h.titles, _ = h.reader(line).Read() // A malformed line is no header.
			h.name = column(h.titles, nameTitles)
			h.value = column(h.titles, valueTitles)
			if h.name >= 0 && h.value >= 0 {
				return h
			}
		}
	}
	return nil
}

// column returns the index of the title that comes first in known, or -1.
func column(titles, known []string) int {
	for _, want := range known {
		for i, title := range titles {
			isSign := func(r rune) bool { return r == '_' || r == '-' || unicode.IsSpace(r) }
			if strings.EqualFold(strings.Join(strings.FieldsFunc(title, isSign), ""), want) {
				return i
			}
		}
	}
	return -1
}

func (h *csvHeader) reader(text []byte) *csv.Reader {
	r := csv.NewReader(bytes.NewReader(text))
	r.Comma = h.separator
	r.TrimLeadingSpace = h.padded
	r.FieldsPerRecord = -1
	return r
}

// readCSV takes a secret from each row below the header.
func readCSV(text []byte) (c Content, _ error) {
	h := findCSVHeader(text)
	if h == nil {
		return c, &Error{1, "there is no header line: add one above the rows, with the columns name and value, like name,value"}
	}
	c.Notes = h.notes()
	r := h.reader(text[h.end:])
	for {
		row, err := r.Read()
		if err == io.EOF {
			return c, nil
		}
		if syntax, ok := errors.AsType[*csv.ParseError](err); ok {
			return Content{}, &Error{h.line + syntax.StartLine, `a quote is out of place or never closed: put the whole cell in double quotes, and write "" for each " in it`}
		}
		line, _ := r.FieldPos(0)
		line += h.line
		switch {
		case strings.TrimSpace(strings.Join(row, "")) == "", slices.Equal(row, h.titles): // Joined files repeat the header.
		case len(row) > len(h.titles):
			return Content{}, &Error{line, fmt.Sprintf("the row has more cells than the header: put a value with %q in double quotes", h.separator)}
		case len(row) <= max(h.name, h.value):
			return Content{}, &Error{line, "the row lacks its name or its value: remove it, or put a value of several lines in double quotes"}
		default:
			c.Fields = append(c.Fields, h.field(line, row[h.name], row[h.value]))
		}
	}
}

// notes says what of the file is left out.
func (h *csvHeader) notes() (notes []string) {
	if h.line > 1 {
		notes = append(notes, fmt.Sprintf("line %d names the columns, and the lines above it are left out", h.line))
	}
	var others []string
	for i, title := range h.titles {
		if i != h.name && i != h.value && title != "" {
			others = append(others, title)
		}
	}
	if others != nil {
		notes = append(notes, fmt.Sprintf("the column %s has the names, and %s the values. These are left out: %s",
			h.titles[h.name], h.titles[h.value], strings.Join(others, ", ")))
	}
	return notes
}

// The export of LastPass can have the entities of HTML, and that of KeePass has a backslash before each backslash.
// Each is recognized by a title that only it has.
var (
	lastPassTitles = []string{"grouping"}
	keePassTitles  = []string{"loginname"}
	htmlEntity     = lazy.Regexp(`&(?:amp|lt|gt|quot);`)
)

func (h *csvHeader) field(line int, name, value string) Field {
	f := Field{Line: line, Path: pathOf(strings.TrimSpace(name)), Value: value}
	switch {
	case strings.ContainsFunc(name, unicode.IsControl):
		f.Fault = "has a line end or another control character in its name: check the quotes of the row"
	case htmlEntity().MatchString(value) && column(h.titles, lastPassTitles) >= 0:
		f.Ambiguity = "is ambiguous: it can be read with &amp; and the like as text, or as HTML escapes, which LastPass may write"
	case strings.Contains(value, `\\`) && column(h.titles, keePassTitles) >= 0:
		f.Ambiguity = `is ambiguous: it can be read with \\ as two characters, or as one \, as KeePass writes it`
	case strings.Contains(value, `\n`) && !isJSONObject(value): // Infisical writes a line end so.
		f.Ambiguity = `is ambiguous: it can be read with \n as two characters, or as a newline`
	case strings.TrimSpace(value) != value && !strings.Contains(value, "\n"):
		f.Ambiguity = "is ambiguous: it can be read with the spaces at its beginning or end, or without them"
	}
	return f
}
