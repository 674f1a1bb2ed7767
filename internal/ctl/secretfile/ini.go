package secretfile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	iniSection    = regexp.MustCompile(`^\[([^\[\]]+)\]\s*(?:[#;].*)?$`)
	iniAssignment = regexp.MustCompile(`^(.+?)\s*(?:=|:(?:\s|$))\s*(.*)$`)
	iniQuoted     = regexp.MustCompile(`^(?:"([^"]*)"|'([^']*)')\s*(?:[#;].*)?$`)
	iniVariable   = regexp.MustCompile(`%\(\w+\)s|%%|\$\{.+\}`)
)

// readINI reads what Python, PHP, MySQL, git and .NET agree on. INI has no standard, and a library would choose one
// dialect silently. Here a value that they disagree about has an Ambiguity.
func readINI(text []byte) (c Content, _ error) {
	var path []string
	indentAbove := -1 // of the last assignment in this section
	for i, written := range strings.Split(string(text), "\n") {
		number := i + 1
		line := strings.Trim(written, " \t")
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		if header := iniSection.FindStringSubmatch(line); header != nil {
			path = strings.Fields(strings.ReplaceAll(header[1], `"`, "")) // like [profile dev] or [remote "origin"]
			if err := checkPath(number, path); err != nil {
				return Content{}, err
			}
			indentAbove = -1
			if header[1] == "DEFAULT" {
				c.Notes = append(c.Notes, fmt.Sprintf("line %d: DEFAULT is a section like the others, which do not inherit its values", number))
			}
			continue
		}
		indent := strings.Index(written, line)
		assignment := iniAssignment.FindStringSubmatch(line)
		switch {
		case indentAbove >= 0 && indent > indentAbove:
			return Content{}, &Error{number, "the line is indented, so some programs read it as a continuation of the value above: " +
				"remove the spaces, or store that value with dsvctl secret put"}
		case assignment == nil:
			return Content{}, &Error{number, "the line is not like name = value or [section]"}
		}
		indentAbove = indent
		var ambiguities []string
		if len(path) > 0 && strings.Contains(assignment[1], ":") { // Python reads no file without sections.
			ambiguities = append(ambiguities, "with a colon in its name, as in .NET, or with a value that begins at that colon, as in Python")
		}
		f := iniValue(assignment[2], ambiguities)
		f.Line = number
		f.Path = append(slices.Clip(path), assignment[1])
		c.Fields = append(c.Fields, f)
	}
	return c, nil
}

// iniValue reads a value, and adds its ambiguities to those of its name.
func iniValue(written string, ambiguities []string) Field {
	f := Field{Value: written}
	if quoted := iniQuoted.FindStringSubmatch(written); quoted != nil {
		f.Value = quoted[1] + quoted[2]
		f.Note = "is stored without its quotes, which Python's configparser would keep"
	} else {
		if strings.IndexAny(written, "\"'`") == 0 {
			ambiguities = append(ambiguities, "with its quotes, or without them")
		}
		if strings.TrimSpace(written) != written {
			ambiguities = append(ambiguities, "with an invisible character at its beginning or end, like a no-break space, or without it")
		}
		if strings.ContainsAny(written, "#;") {
			ambiguities = append(ambiguities, "whole, or only up to the # or ;")
		}
	}
	if strings.Contains(f.Value, `\`) {
		ambiguities = append(ambiguities, "with a backslash as text, or as an escape")
	}
	if iniVariable.MatchString(f.Value) {
		ambiguities = append(ambiguities, "literally, or with variables expanded")
	}
	if isCutPEM(f.Value) {
		f.Fault = "is only the first line of a key: store that with dsvctl secret put, and take it out of the file"
	}
	if ambiguities != nil {
		f.Ambiguity = "is ambiguous: it can be read " + strings.Join(ambiguities, "; also ")
	}
	return f
}
