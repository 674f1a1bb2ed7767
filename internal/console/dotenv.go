package console

import (
	"bytes"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/envfile/foreign"
)

// readDotenv reads a plain .env file, and takes only values that all programs read alike.
func readDotenv(text []byte) ([]variable, []dsv.Fault) {
	file, faults := dotenv.Parse(text)
	malformed := len(faults)
	if malformed > 0 { // The other lines may have faults too.
		rest := withoutLines(text, faults)
		defer clear(rest)
		if file, _ = dotenv.Parse(rest); file == nil {
			return nil, faults
		}
	}
	marked, unclear := file.Mark(nil, false)
	if len(unclear) > 0 && (dotenv.Dialect{}).ExportedNames(text) != nil {
		file.AssumeExported()
		marked, unclear = file.Mark(nil, false)
	}
	if len(unclear) > 0 {
		faults = append(faults, file.ExplainForeign(foreign.Guard{}, unclear)...)
		marked, _ = file.Mark(nil, false, lists.Map(unclear, func(f dsv.Fault) string { return f.Name })...)
	}
	for _, skipped := range marked.Skipped {
		if skipped.Detail != dotenv.EmptyDetail {
			faults = append(faults, skipped)
		}
	}

	assignments := file.Assignments()
	assigned := lists.Set(lists.FilterMap(assignments, func(a dotenv.Assignment) (string, bool) { return a.Name, !a.NameOnly }))
	var variables []variable
	for _, a := range assignments {
		value, isMarked := marked.Values[a.Name]
		switch {
		case a.NameOnly && !assigned[a.Name]: // The word may be a part of a value, so it is not shown.
			faults = append(faults, dsv.Fault{Line: a.Line, Detail: "is not NAME=value"})
		case a.NameOnly:
		case a.Empty:
			variables = append(variables, variable{name: a.Name, line: a.Line})
		case !a.Plain:
			const detail = "has secret() or enc(), so this is a template: use dsvctl env encrypt"
			faults = append(faults, dsv.Fault{Line: a.Line, Name: a.Name, Detail: detail})
		case isMarked:
			variables = append(variables, variable{a.Name, value, a.Line})
		}
	}
	if malformed > 0 {
		hideNames(faults[malformed:])
	}
	return variables, faults
}

// hideNames is for the lines of a malformed file, in which a name may be a part of the value above it.
func hideNames(faults []dsv.Fault) {
	for i, f := range faults {
		if f.Name == "" {
			continue
		}
		faults[i].Name = "the variable"
		faults[i].Detail = strings.ReplaceAll(f.Detail, "--except "+f.Name, "--except")
	}
}

// withoutLines returns a copy of text in which the lines of the faults are empty.
func withoutLines(text []byte, faults []dsv.Fault) []byte {
	lines := slices.Collect(bytes.Lines(text))
	for _, f := range faults {
		if 0 < f.Line && f.Line <= len(lines) {
			lines[f.Line-1] = []byte("\n")
		}
	}
	return bytes.Join(lines, nil)
}

// readDialect reads a .env file as the named program does.
func readDialect(name string, text []byte) ([]variable, []dsv.Fault) {
	dialect, err := dotenv.ParseDialect(name)
	if err != nil || !slices.Contains([]string{"compose", "docker", "node", "dotenv", "python", "systemd"}, name) {
		return nil, []dsv.Fault{{Detail: "this format cannot be imported"}}
	}
	read, faults := dialect.Read(textfile.Decode(text))
	return lists.Map(read, func(v dotenv.Variable) variable { return variable{name: v.Name, value: v.Value} }), faults
}
