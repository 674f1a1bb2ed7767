package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/base/textfile"
)

const (
	tooDeep     = "values are nested too deeply"
	notUTF8     = "the line is not in UTF-8: save the file as UTF-8"
	openBracket = "a comma or a closing bracket is missing, or a value that begins with a bracket lacks quotes"
	noColon     = "a name lacks its colon, or the space after it"
	openQuote   = "a quote is never closed"
)

// causes has what a message of the parser means for the writer of a text. The first match counts.
var causes = [][2]string{
	{"unknown anchor", "an alias refers to an unknown anchor: put a value that begins with * in quotes"},
	{"tab character", "a tab is used to indent: use spaces"},
	{"cannot start any token", "a tab is used to indent, or a value that begins with @, % or ` lacks quotes"},
	{"mapping values are not allowed", "the indentation is wrong, or a value with a colon lacks quotes"},
	{"escape", `a \ in double quotes does not begin a valid escape: use single quotes`},
	{"hexadecimal", `a \ in double quotes does not begin a valid escape: use single quotes`},
	{"unexpected end of stream", openQuote},
	{"unexpected document indicator", openQuote},
	{"expected ':'", noColon},
	{"expected ','", openBracket},
	{"expected node content", "a closing bracket is missing, or a value that begins with a special character lacks quotes"},
	{"expected key", "the indentation is wrong, or text follows a closing quote"},
	{"expected alphabetic or numeric", "a value that begins with * or & lacks quotes"},
	{"comment without preceding", "a # follows a closing quote or bracket: put a space before a comment"},
	{"control characters", "the line has a control character"},
	{"UTF-", notUTF8},
	{"invalid Unicode", notUTF8},
	{"incompatible YAML", "the %YAML directive names a version other than 1.1 and 1.2"},
	{"max depth", tooDeep},
}

func explain(message string) string {
	for _, c := range causes {
		if strings.Contains(message, c[0]) {
			return c[1]
		}
	}
	return "the indentation is wrong, or a value that begins with a special character lacks quotes"
}

// NoBreakSpace ends the cause of an error for which such a character is to blame.
const NoBreakSpace = "has a no-break space, which only looks like an ordinary space"

// noBreakSpaceLine matches a line with a no-break space in its indentation, or behind its dash or its name.
var noBreakSpaceLine = lazy.Regexp(`^[ -]*(?:[^\s:#]+:)?[\x{a0}\x{2007}\x{202f}]`)

// syntaxError locates and explains an error of the parser, whose own message may quote a value.
func syntaxError(text []byte, err error) *Error {
	fault, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		return &Error{Cause: explain(err.Error())}
	}
	e := &Error{Line: fault.Mark.Line, Cause: explain(fault.Message)}
	switch {
	case fault.Stage == yaml.ReaderStage: // That stage knows only the offset.
		e.Line = textfile.Line(text, min(fault.Mark.Index, len(text)))
	case e.Cause == openQuote, e.Cause == noColon, e.Cause == openBracket: // The parser notices these only later.
		e.Line = fault.ContextMark.Line
	}
	// A no-break space often shows only in the next line.
	number := 0
	for line := range bytes.Lines(text) {
		number++
		isNear := number == e.Line || number == e.Line-1
		if isNear && noBreakSpaceLine().Match(line) {
			e.Cause = fmt.Sprintf("YAML needs ordinary spaces. Line %d %s", number, NoBreakSpace)
			break
		}
	}
	return e
}
