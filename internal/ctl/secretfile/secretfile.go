// Package secretfile reads the files in which other tools keep names and values: JSON, YAML, Kubernetes Secrets, what
// other vaults print, TOML, INI, CSV, Java properties and MySQL's option files. It also detects the format of a file;
// package dotenv reads .env files.
//
// Numbers, booleans and dates are the text that the file has. No error, fault or note has a part of a value.
package secretfile

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/base/yamlfile"
)

// Format is the syntax of a file.
type Format string

// These are the formats.
const (
	Env  Format = "env"
	JSON Format = "json"
	YAML Format = "yaml"
	TOML Format = "toml"
	INI  Format = "ini"
	CSV  Format = "csv"

	Properties Format = "properties"
	MySQL      Format = "mysql"

	// In these each value is a secret, even if the file looks like what a tool prints.
	PlainJSON = JSON + plainSuffix
	PlainYAML = YAML + plainSuffix

	// These take the secrets of a tool's output even if it has unknown members.
	LooseJSON = JSON + looseSuffix
	LooseYAML = YAML + looseSuffix
)

const (
	plainSuffix = ":plain"
	looseSuffix = ":loose"
)

// Syntax returns the format without the suffix :plain or :loose, or the columns of CSV.
func (f Format) Syntax() Format {
	if f.IsCSV() {
		return CSV
	}
	return Format(strings.TrimSuffix(strings.TrimSuffix(string(f), plainSuffix), looseSuffix))
}

// String returns the name that a message uses.
func (f Format) String() string {
	switch f {
	case Env:
		return ".env"
	case Properties:
		return "Java properties"
	case MySQL:
		return "an option file of MySQL"
	}
	return strings.ToUpper(string(f.Syntax()))
}

// Field is one value of a file.
type Field struct {
	Line      int
	Path      []string // the names of the objects or sections around it, and then its own
	Value     string
	Fault     string // why it cannot be stored; like the next two, it continues a sentence about the field
	Ambiguity string // how programs disagree about it; Value is as it is written
	Note      string // what was done to it that the user may not expect

	HasPlaceholder bool // a program would put a variable into Value before it is used
	Attributes     Attributes
}

// Error says why a file cannot be read.
type Error struct {
	Line  int
	Cause string
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Cause) }

// Content is what a file holds.
type Content struct {
	Fields []Field
	Notes  []string // about the file as a whole

	LeavesOutEmpty bool // in this format an empty value means that the setting is not set
}

// keepLast drops each field whose name comes again, as the format's own program does, and notes those that differ.
func (c *Content) keepLast() {
	last := map[string]Field{}
	for _, f := range c.Fields {
		last[f.name()] = f
	}
	c.Fields = slices.DeleteFunc(c.Fields, func(f Field) bool {
		kept := last[f.name()]
		if kept.Value != f.Value {
			c.Notes = append(c.Notes, fmt.Sprintf("line %d is left out: line %d has the same name, and the last one counts", f.Line, kept.Line))
		}
		return kept.Line != f.Line
	})
}

// name identifies a field within its file.
func (f Field) name() string { return strings.Join(f.Path, "\x00") }

// pathOf returns the path for a name from a format that allows any. A slash or a colon separates two levels.
func pathOf(name string) []string {
	path := strings.FieldsFunc(name, func(r rune) bool { return r == '/' || r == ':' })
	if len(path) == 0 || len(name) > maxPath || len(path) > maxDepth {
		return []string{dsv.EscapeKey(name[:min(len(name), maxPath)])} // The caller finds that this is no name.
	}
	last := len(path) - 1
	return append(lists.Map(path[:last], dsv.EscapeSegment), dsv.EscapeKey(path[last]))
}

// checkPath refuses a section or an object whose path is too long to repeat for each of its fields.
func checkPath(line int, path []string) error {
	size := 0
	for _, name := range path {
		size += len(name)
	}
	switch {
	case len(path) > maxDepth:
		return &Error{line, tooDeep}
	case size > maxPath:
		return &Error{line, "the name of a section or an object is far too long for a namespace: shorten it"}
	}
	return nil
}

// isCutPEM reports whether a value begins like a key in PEM, but lacks the end.
func isCutPEM(value string) bool {
	return strings.HasPrefix(strings.TrimLeft(value, `"'`), "-----BEGIN ") && !strings.Contains(value, "-----END ")
}

// Read reads a text in UTF-8, in any format but Env. The error is an [*Error].
func Read(text []byte, format Format) (Content, error) {
	if err := checkDepth(text, format); err != nil {
		return Content{}, err
	}
	text = normalize(text)
	if err := checkEntries(text, format); err != nil {
		return Content{}, err
	}
	var notes []string
	if format == Properties && !utf8.Valid(text) {
		converted, note := fromLatin1(text)
		text, notes = converted, []string{note}
	}
	line := 0
	for content := range bytes.Lines(text) {
		line++
		if !utf8.Valid(content) || bytes.IndexByte(content, 0) >= 0 {
			return Content{}, &Error{line, "this is not text in UTF-8 or UTF-16: save the file as UTF-8"}
		}
	}
	content, err := parse(text, format)
	if e, ok := errors.AsType[*Error](err); ok {
		if i := bytes.IndexRune(text, '\u00a0'); i >= 0 && !strings.HasSuffix(e.Cause, yamlfile.NoBreakSpace) {
			e.Cause += fmt.Sprintf(". Line %d %s", textfile.Line(text, i), yamlfile.NoBreakSpace)
		}
	}
	content.Notes = append(notes, content.Notes...)
	return content, err
}

func parse(text []byte, format Format) (Content, error) {
	switch format.Syntax() {
	case JSON:
		return readJSON(text, format)
	case YAML:
		return readYAML(text, format)
	case TOML:
		return readTOML(text)
	case CSV:
		return readCSV(text, format)
	case Properties:
		return readProperties(text)
	case MySQL:
		return readMySQL(text)
	}
	return readINI(text)
}

// normalize returns a copy of text without a byte order mark, and with LF for line ends.
func normalize(text []byte) []byte {
	end := "\r\n"
	if !bytes.Contains(text, []byte("\n")) {
		end = "\r"
	}
	return bytes.ReplaceAll(textfile.Decode(text), []byte(end), []byte("\n"))
}

// lineCounter finds the lines of ascending offsets in one pass over a text.
type lineCounter struct {
	text           []byte
	offset, passed int
}

func (c *lineCounter) at(offset int) int {
	c.passed += bytes.Count(c.text[c.offset:offset], []byte("\n"))
	c.offset = offset
	return c.passed + 1
}

// explain returns the cause of the first pair whose phrase is in the message of a parser, or else fallback.
// The parsers have no types for their errors, and their messages can quote the file.
func explain(message string, causes [][2]string, fallback string) string {
	for _, pair := range causes {
		if strings.Contains(message, pair[0]) {
			return pair[1]
		}
	}
	return fallback
}

// These are worded alike for all formats.
const (
	nameTwice = "a name appears twice: remove one of them"
	isList    = "is a list: write its value as one text in quotes, or leave it out with --except"
	tooDeep   = "objects are nested too deeply"

	tooManyAliases = "the aliases expand to too much data: write the values out"
)

// These bound the levels and the bytes of a path. No namespace is as deep or as long.
const (
	maxDepth = 100
	maxPath  = 1024
)
