package secretfile

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/dsvault/dsv/internal/base/lists"
)

// These are the known titles of columns, as plainTitle spells them. An earlier one wins.
var (
	nameTitles = []string{
		"name", "key", "secretname", "keyname", "variable", "variablename", "parameter", "parametername", "title", "path", "account",
	}
	passwordTitles = []string{"password", "loginpassword", "pwd"}
	valueTitles    = slices.Concat([]string{"value", "secretvalue", "parametervalue"}, passwordTitles, []string{"secret"})
	folderTitles   = []string{"folder", "grouping", "group", "collections"}
	userTitles     = []string{"username", "loginusername", "loginname", "login", "user", "userid"}
	urlTitles      = []string{"url", "loginuri", "website"}
)

const (
	maxTitleLines = 20      // is how many lines may stand above the header
	maxHeaderSize = 8 << 10 // in bytes
)

// ColumnsUsage is the format with which a user chooses the columns of a CSV file. Each part may be left out.
const ColumnsUsage = "csv:name=TITLE,value=TITLE,folder=TITLE"

// chosenColumns are the titles that the format names. Each list is nil or has one.
type chosenColumns struct{ name, value, folder []string }

// columns returns what a format like ColumnsUsage chooses, and whether it is such a format or plain CSV.
func (f Format) columns() (chosen chosenColumns, ok bool) {
	list, hasList := strings.CutPrefix(string(f), string(CSV)+":")
	if !hasList {
		return chosen, f == CSV
	}
	roles := map[string]*[]string{"name": &chosen.name, "value": &chosen.value, "folder": &chosen.folder}
	for part := range strings.SplitSeq(list, ",") {
		role, title, _ := strings.Cut(part, "=")
		titles := roles[strings.TrimSpace(role)]
		if titles == nil || plainTitle(title) == "" {
			return chosen, false
		}
		*titles = []string{plainTitle(title)}
	}
	return chosen, true
}

// IsCSV reports whether the format is CSV, with or without a well-formed choice of columns.
func (f Format) IsCSV() bool {
	_, ok := f.columns()
	return ok
}

// plainTitle returns a title in lower case, without blanks, hyphens and underscores.
func plainTitle(title string) string {
	isSign := func(r rune) bool { return r == '_' || r == '-' || unicode.IsSpace(r) }
	return strings.ToLower(strings.Join(strings.FieldsFunc(title, isSign), ""))
}

// csvHeader is the line that names the columns.
type csvHeader struct {
	line, end int // its number, and the offset after it
	separator rune
	padded    bool     // a blank follows each separator
	titles    []string // as they are written
	plain     []string // as plainTitle spells them

	name, value, folder int  // the columns, or -1
	hasLogins           bool // each row is an entry of a password manager
}

// findCSVHeader returns the first line that has titles for a name and a value. The error is an [*Error].
func findCSVHeader(text []byte, chosen chosenColumns) (*csvHeader, error) {
	var partial *csvHeader
	number, end := 0, 0
	for line := range bytes.Lines(text) {
		number++
		end += len(line)
		if number > maxTitleLines || len(line) > maxHeaderSize {
			break
		}
		for _, separator := range ",;\t|" {
			h := &csvHeader{line: number, end: end, separator: separator}
			h.padded = separator != '\t' && bytes.Contains(line, []byte{byte(separator), ' '})
			h.titles, _ = h.reader(line).Read() // A malformed line is no header.
			h.plain = lists.Map(h.titles, plainTitle)
			h.choose(chosen)
			if h.name >= 0 && h.value >= 0 {
				return h, h.check(chosen)
			}
			if len(h.titles) > 1 && (h.name >= 0 || h.value >= 0) {
				partial = cmp.Or(partial, h)
			}
		}
	}
	return nil, cmp.Or(partial, &csvHeader{line: 1, name: -1, value: -1}).missingColumn(chosen)
}

// choose finds the columns by their titles.
func (h *csvHeader) choose(chosen chosenColumns) {
	find := func(own, known []string) int {
		if own != nil {
			return h.column(own)
		}
		return h.column(known)
	}
	h.name = find(chosen.name, nameTitles)
	h.value = find(chosen.value, valueTitles)
	isPassword := h.value >= 0 && slices.Contains(passwordTitles, h.plain[h.value])
	h.hasLogins = isPassword || chosen.value != nil && h.column(userTitles) >= 0
	h.folder = h.column(chosen.folder)
	if h.hasLogins {
		h.folder = find(chosen.folder, folderTitles)
	}
	if h.hasLogins && h.name < 0 { // Firefox has no titles.
		h.name = find(chosen.name, urlTitles)
	}
}

// column returns the index of the title that comes first in known, or -1.
func (h *csvHeader) column(known []string) int {
	for _, want := range known {
		if i := slices.Index(h.plain, want); i >= 0 {
			return i
		}
	}
	return -1
}

// check refuses a header that leaves it open where the secrets are, or would show them as names.
func (h *csvHeader) check(chosen chosenColumns) error {
	switch {
	case chosen.folder != nil && h.folder < 0:
		return &Error{h.line, "the header has no column " + chosen.folder[0] + " for the folders: correct --format"}
	case h.value == h.name || h.value == h.folder:
		return &Error{h.line, "the values would also be names, which are not secret: choose other columns with --format " + ColumnsUsage}
	case slices.Contains(h.plain[h.value+1:], h.plain[h.value]):
		return &Error{h.line, "several columns have the title " + h.titles[h.value] + ": rename those that are not the values"}
	}
	return nil
}

// missingColumn says what a line lacks to be the header. It shows none of its cells, since the line may be a row.
func (h *csvHeader) missingColumn(chosen chosenColumns) error {
	names := fmt.Sprintf("%q for the names", slices.Concat(chosen.name, nameTitles)[0])
	values := fmt.Sprintf("%q for the values", slices.Concat(chosen.value, valueTitles)[0])
	const advice = "choose by its title with --format csv:"
	switch {
	case h.name >= 0:
		return &Error{h.line, "the header lacks the column " + values + ": " + advice + "value=TITLE"}
	case h.value >= 0:
		return &Error{h.line, "the header lacks the column " + names + ": " + advice + "name=TITLE"}
	}
	return &Error{h.line, "the columns " + names + " and " + values + " are missing: choose others with " +
		"--format csv:name=TITLE,value=TITLE. If the file begins with a row, add a header above it, like name,value"}
}

func (h *csvHeader) reader(text []byte) *csv.Reader {
	r := csv.NewReader(bytes.NewReader(text))
	r.Comma = h.separator
	r.TrimLeadingSpace = h.padded
	r.FieldsPerRecord = -1
	return r
}

// notes says what of the file is left out. taken are the columns that are imported besides names, values and folders.
func (h *csvHeader) notes(taken map[int]string) (notes []string) {
	if h.line > 1 {
		notes = append(notes, fmt.Sprintf("line %d names the columns, and the lines above it are left out", h.line))
	}
	var others []string
	for i, title := range h.titles {
		if i != h.name && i != h.value && i != h.folder && taken[i] == "" && title != "" {
			others = append(others, title)
		}
	}
	if others != nil {
		notes = append(notes, fmt.Sprintf("the column %s has the names, and %s the values. These are left out: %s",
			h.titles[h.name], h.titles[h.value], strings.Join(others, ", ")))
	}
	return notes
}
