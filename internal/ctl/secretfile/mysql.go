package secretfile

import (
	"fmt"
	"slices"
	"strings"
)

const mysqlBlanks = " \t\r\v\f"

// A back-slash before any other character stays.
var mysqlEscapes = strings.NewReplacer(`\b`, "\b", `\t`, "\t", `\n`, "\n", `\r`, "\r", `\s`, " ", `\"`, `"`, `\'`, "'", `\\`, `\`)

// readMySQL reads an option file as MySQL and MariaDB do.
func readMySQL(text []byte) (Content, error) {
	c := Content{LeavesOutEmpty: true}
	var group []string
	for i, written := range strings.Split(string(text), "\n") {
		number := i + 1
		line := strings.Trim(written, mysqlBlanks)
		switch {
		case line == "" || line[0] == '#' || line[0] == ';':
			continue
		case line[0] == '!':
			c.Notes = append(c.Notes, fmt.Sprintf("line %d: the files that it includes are not read: import them separately", number))
			continue
		case line[0] == '[':
			name, _, closed := strings.Cut(line[1:], "]")
			if group = strings.Fields(name); !closed || len(group) == 0 {
				return Content{}, &Error{number, "the line is not like [group]"}
			}
			if err := checkPath(number, group); err != nil {
				return Content{}, err
			}
			continue
		case group == nil:
			return Content{}, &Error{number, "an option comes before the first [group]"}
		}
		option, comment := cutMySQLComment(line)
		name, value, hasValue := strings.Cut(option, "=")
		if !hasValue {
			c.Notes = append(c.Notes, fmt.Sprintf("line %d: an option without a value is left out", number))
			continue
		}
		f := mysqlValue(strings.Trim(value, mysqlBlanks))
		if comment != "" && strings.TrimRight(option, mysqlBlanks) == option {
			f.Note = "ends before its #, as MySQL reads it: put the value in quotes to store all of it"
		}
		f.Line = number
		f.Path = append(slices.Clip(group), strings.Trim(name, mysqlBlanks))
		c.Fields = append(c.Fields, f)
	}
	c.keepLast()
	return c, nil
}

// cutMySQLComment cuts a line at its first # outside quotes.
func cutMySQLComment(line string) (option, comment string) {
	var quote byte
	for i := 0; i < len(line); i++ {
		switch b := line[i]; {
		case quote != 0 && b == '\\':
			i++
		case quote != 0 && b == quote:
			quote = 0
		case quote == 0 && (b == '"' || b == '\''):
			quote = b
		case quote == 0 && b == '#':
			return line[:i], line[i:]
		}
	}
	return line, ""
}

func mysqlValue(written string) (f Field) {
	if last := len(written) - 1; last > 0 && strings.IndexAny(written, `"'`) == 0 && written[0] == written[last] {
		written = written[1:last]
	}
	f.Value = mysqlEscapes.Replace(written)
	if f.Value != written {
		f.Note = `has an escape, which is read as MySQL reads it: \\ stands for a backslash`
	}
	if isCutPEM(f.Value) {
		f.Fault = `is only the first line of a key: write it in one line, with \n for each line end`
	}
	return f
}
