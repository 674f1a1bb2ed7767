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

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
)

// maxCSVCells bounds the cells of a file that are not empty, since each can become a secret.
const maxCSVCells = 500_000

// csvRow is a row that is not empty. It has at least the cells of the name and the value.
type csvRow struct {
	line  int
	cells []string
}

// cell returns "" for a column that the file or the row lacks.
func (r csvRow) cell(column int) string {
	if column < 0 || column >= len(r.cells) {
		return ""
	}
	return r.cells[column]
}

// csvTable is a file with a header.
type csvTable struct {
	*csvHeader
	rows        []csvRow
	isUnescaped bool // the backslashes of KeePass have been removed
}

// readCSV takes a secret from each row below the header, or several from each entry of a password manager.
func readCSV(text []byte, format Format) (Content, error) {
	chosen, _ := format.columns()
	h, err := findCSVHeader(text, chosen)
	if err != nil {
		return Content{}, err
	}
	t := &csvTable{csvHeader: h}
	body := text[h.end:]
	if bytes.HasPrefix(text, []byte(keePassHeader)) {
		body, t.isUnescaped = unescapeKeePass(body)
	}
	if err := t.readRows(body); err != nil {
		return Content{}, err
	}
	if h.hasLogins {
		return t.logins(), nil
	}
	c := Content{Notes: h.notes(nil)}
	for _, row := range t.rows {
		c.Fields = append(c.Fields, t.field(row, append(t.folderOf(row), pathOf(strings.TrimSpace(row.cell(h.name)))...)))
	}
	return c, nil
}

func (t *csvTable) readRows(body []byte) error {
	r := t.reader(body)
	r.ReuseRecord = true
	filled := 0
	for {
		cells, err := r.Read()
		if err == io.EOF {
			return nil
		}
		if syntax, ok := errors.AsType[*csv.ParseError](err); ok {
			return &Error{t.line + syntax.StartLine, `a quote is out of place or never closed: put the whole cell in double quotes, and write "" for each " in it`}
		}
		line, _ := r.FieldPos(0)
		line += t.line
		switch {
		case strings.TrimSpace(strings.Join(cells, "")) == "", slices.Equal(cells, t.titles): // Joined files repeat the header.
			continue
		case len(cells) > len(t.titles):
			return &Error{line, fmt.Sprintf("the row has more cells than the header: put a value with %q in double quotes", t.separator)}
		case len(cells) <= max(t.name, t.value):
			return &Error{line, "the row lacks its name or its value: remove it, or put a value of several lines in double quotes"}
		}
		for _, cell := range cells {
			filled += min(len(cell), 1)
		}
		if filled > maxCSVCells {
			return &Error{line, "the file has more than 500,000 filled cells, the limit for CSV: split it"}
		}
		t.rows = append(t.rows, csvRow{line, slices.Clone(cells)})
	}
}

// folderOf returns the namespaces for the folder of a row. LastPass has backslashes between the levels.
func (t *csvTable) folderOf(row csvRow) (path []string) {
	for level := range strings.FieldsFuncSeq(row.cell(t.folder), func(r rune) bool { return r == '/' || r == '\\' }) {
		level = strings.TrimSpace(level)
		if strings.Trim(level, ".") == "" { // No namespace has such a name.
			level = "_" + level
		}
		path = append(path, dsv.EscapeSegment(level))
	}
	return path
}

// keePassHeader begins the export of KeePass, which has a backslash before each backslash and quote.
const keePassHeader = `"Account","Login Name","Password",`

// unescapeKeePass returns the rows as ordinary CSV. If any backslash is no escape, KeePass has not written
// the file, and it is returned as it is.
func unescapeKeePass(body []byte) (_ []byte, ok bool) {
	if strings.Contains(strings.NewReplacer(`\\`, "", `\"`, "").Replace(string(body)), `\`) {
		return body, false
	}
	return []byte(strings.NewReplacer(`\\`, `\`, `\"`, `""`).Replace(string(body))), true
}

var htmlEntity = lazy.Regexp(`&(?:amp|lt|gt|quot);`)

// LastPass and KeePass are each recognized by a title that only it has.
func (h *csvHeader) isLastPass() bool { return slices.Contains(h.plain, "grouping") }
func (h *csvHeader) isKeePass() bool  { return slices.Contains(h.plain, "loginname") }

// field returns the value of a row under a path.
func (t *csvTable) field(row csvRow, path []string) Field {
	value := row.cell(t.value)
	f := Field{Line: row.line, Path: path, Value: value}
	switch {
	case strings.ContainsFunc(strings.TrimSpace(row.cell(t.name)), unicode.IsControl):
		f.Fault = "has a line end or another control character in its name: check the quotes of the row"
	case t.isLastPass() && htmlEntity().MatchString(value):
		f.Ambiguity = "is ambiguous: it can be read with &amp; and the like as text, or as HTML escapes, which LastPass may write"
	case t.isKeePass() && !t.isUnescaped && strings.Contains(value, `\\`):
		f.Ambiguity = `is ambiguous: it can be read with \\ as two characters, or as one \, as KeePass writes it`
	case t.hasLogins && !t.padded && t.column(urlTitles) >= 0: // A password manager writes each password as it is.
	case strings.Contains(value, `\n`) && !isJSONObject(value): // Infisical writes a line end so.
		f.Ambiguity = `is ambiguous: it can be read with \n as two characters, or as a newline`
	case strings.TrimSpace(value) != value && !strings.Contains(value, "\n"):
		f.Ambiguity = "is ambiguous: it can be read with the spaces at its beginning or end, or without them"
	}
	return f
}
