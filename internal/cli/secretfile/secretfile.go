// Package secretfile reads the files in which other tools keep names and values: JSON, YAML, Kubernetes
// Secrets, TOML and INI. It also tells the format of a file; package dotenv reads .env files.
//
// Numbers, booleans and dates are the text that the file has. No error, fault or note has a part of a value.
package secretfile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/dsvault/dsv/internal/base/textfile"
)

// Format is the syntax of a file.
type Format string

// The formats.
const (
	Env  Format = "env"
	JSON Format = "json"
	YAML Format = "yaml"
	TOML Format = "toml"
	INI  Format = "ini"
)

// String returns the name that a message uses.
func (f Format) String() string {
	if f == Env {
		return ".env"
	}
	return strings.ToUpper(string(f))
}

// Field is one value of a file.
type Field struct {
	Line  int
	Path  []string // the names of the objects or sections around it, and then its own
	Value string
	Fault string // why it cannot be stored; like the next two, it continues a sentence about the field
	Doubt string // how programs differ about it; Value is as it is written
	Note  string // what was done to it that the user may not expect

	Attributes Attributes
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
}

// Read reads a text in UTF-8, in any format but Env. The error is an [*Error].
func Read(text []byte, format Format) (Content, error) {
	text = normalize(text)
	line := 0
	for content := range bytes.Lines(text) {
		line++
		if !utf8.Valid(content) || bytes.IndexByte(content, 0) >= 0 {
			return Content{}, &Error{line, "this is not text in UTF-8 or UTF-16: save the file as UTF-8"}
		}
	}
	content, err := parse(text, format)
	if e, ok := errors.AsType[*Error](err); ok {
		if i := bytes.IndexRune(text, '\u00a0'); i >= 0 {
			e.Cause += fmt.Sprintf(". Line %d has a no-break space, which only looks like a blank", textfile.Line(text, i))
		}
	}
	return content, err
}

func parse(text []byte, format Format) (Content, error) {
	switch format {
	case JSON:
		return readJSON(text)
	case YAML:
		return readYAML(text)
	case TOML:
		return readTOML(text)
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
	nameTwice = "a name is there twice: remove one of them"
	isList    = "is a list: write its value as one text in quotes, or leave it out with --except"
	tooDeep   = "objects are nested too deeply, or one contains itself"
)

// maxDepth bounds nesting. No namespace is as deep.
const maxDepth = 100
