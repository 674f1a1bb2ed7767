package transfer

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/envplan"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/secretfile"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/envfile/foreign"
)

// Formats are the values of --format. Those that begin with env: name the program that reads a .env file.
var Formats = []string{
	"json", string(secretfile.PlainJSON), string(secretfile.LooseJSON),
	"yaml", string(secretfile.PlainYAML), string(secretfile.LooseYAML),
	"toml", "ini", "csv", "properties", "mysql",
	"env", "env:python", "env:dotenv", "env:docker", "env:compose",
}

// ReadFile reads the names and values in text, which is the UTF-8 content of a file. name is "-" for standard input.
func (in *Importer) ReadFile(name string, text []byte) (err error) {
	if err := in.Guard.CheckFile(output.InputName(name), text); err != nil {
		return err
	}
	in.Guard = in.Guard.Within(text)
	defer func() { in.Note.Lines("left out", in.empty) }()
	if dialect, ok := strings.CutPrefix(in.Format, "env:"); ok {
		if err := checkEnvSize(name, text); err != nil {
			return err
		}
		return in.readDialect(text, dialect)
	}
	format := secretfile.Format(in.Format)
	if (format == "" || format == secretfile.Env) && checkEnvSize(name, text) == nil {
		if dialect := dotenv.DeclaredDialect(textfile.Decode(text)); dialect != "" {
			return in.readDialect(text, dialect)
		}
		if lines, found := shellExport(name, text); found {
			return in.readDialect(lines, "sh")
		}
	}
	if format == "" {
		if format, err = secretfile.Detect(name, text); err != nil {
			return dsv.Invalid("", output.InputName(name)+" "+err.Error())
		}
		if format != secretfile.Hint(name) && format != secretfile.JSON {
			in.Note("note: %s is read as %s; --format names another format", output.InputName(name), format)
		}
	}
	if format == secretfile.Env {
		return in.readDotenv(name, text)
	}
	content, err := secretfile.Read(text, format)
	if err != nil {
		return foreign.ExplainUnreadable(output.InputName(name), text, dsv.Invalid("", fmt.Sprintf("%s, read as %s: %v", output.InputName(name), format, err)))
	}
	for _, note := range content.Notes {
		in.Note("note: %s", note)
	}
	in.attrs = map[string]Attributes{}
	in.hidesNames = format.Syntax() != secretfile.JSON && format != secretfile.TOML
	isAlsoEnv := (format == secretfile.TOML || format == secretfile.INI) && secretfile.IsEnv(text)
	for _, f := range content.Fields {
		if len(in.faults) == maxFaults {
			in.Note("note: checking stopped at line %d, after %d faults", f.Line, maxFaults)
			in.matcher = new(patterns) // The patterns of Except may match in the unread rest of the file.
			break
		}
		in.addField(f, content.LeavesOutEmpty || isAlsoEnv)
	}
	return nil
}

// maxFaults is the number of faults after which ReadFile stops.
const maxFaults = 1000

// skipsField reports whether --except matches a field or an object that contains it.
func (in *Importer) skipsField(path []string) bool {
	if len(in.Except) == 0 { // Building the names of the objects is expensive.
		return false
	}
	skip := in.except().match(strings.Join(path, ":"))
	for i := range path {
		skip = in.except().match(fieldName(path[:i+1])) || skip
	}
	return skip
}

func (in *Importer) addField(f secretfile.Field, leavesOutEmpty bool) {
	name := fieldName(f.Path)
	before, isKnown := in.all[name]
	isRepeated := isKnown && f.Ambiguity == "" && f.Value != "" && string(before.Reveal()) == f.Value && in.attrs[name] == f.Attributes
	hasExpired := !f.Attributes.Expires.IsZero() && !f.Attributes.Expires.After(time.Now())
	switch {
	case in.skipsField(f.Path), in.refusesValue(f.Line, name, []byte(f.Value)):
	case f.Fault != "":
		in.addFault(f.Line, name, f.Fault)
	case f.HasPlaceholder && !in.Guard.Allows(name):
		in.addFault(f.Line, name, "has a placeholder for a variable, which DSV does not fill in. "+foreign.AllowAdvice)
	case hasExpired && !in.Guard.Allows(name):
		in.addFault(f.Line, name, "has expired, and would be stored without an expiry: leave it out with --except, or name it with --allow")
	case isRepeated:
	case f.Value == "" && leavesOutEmpty && !in.AllowEmpty:
		in.leaveOutEmpty(f.Line, name)
	case f.Ambiguity != "" && !in.Literal:
		in.addFault(f.Line, name, f.Ambiguity+"; to store it as written, give --literal")
	default:
		if f.Ambiguity != "" {
			in.Note("note: line %d: %s %s. --literal chooses the first", f.Line, in.shownName(name), f.Ambiguity)
		}
		if f.Note != "" {
			in.Note("note: line %d: %s %s", f.Line, in.shownName(name), f.Note)
		}
		in.add(f.Line, name, []byte(f.Value))
		if f.Attributes != (Attributes{}) {
			in.attrs[name] = f.Attributes
		}
	}
}

// checkEnvSize refuses a .env file that is too large to be parsed.
func checkEnvSize(name string, text []byte) error {
	if len(text) > resolve.MaxFileSize {
		return dsv.Invalid("", output.InputName(name)+" is larger than 16 MiB, the limit for a .env file: split it")
	}
	if excess := dotenv.ParseExcess(text); excess != "" {
		return dsv.Invalid("", output.InputName(name)+" has more than "+excess+", the limit for a .env file: split it")
	}
	return nil
}

// leaveOutEmpty records a line without a value, for one note about all of them.
func (in *Importer) leaveOutEmpty(line int, name string) {
	in.empty = append(in.empty, dsv.Fault{Line: line, Name: in.shownName(name), Detail: "is empty; --allow-empty stores it"})
}

// readDotenv reads a .env file, and accepts only values that all programs interpret the same way.
func (in *Importer) readDotenv(name string, text []byte) error {
	const advice = "note: --format env:python, env:dotenv (Node), env:docker or env:compose reads a .env file as that program does"
	if err := checkEnvSize(name, text); err != nil {
		return err
	}
	file, faults := dotenv.Parse(text)
	if len(faults) > 0 {
		if encrypted := foreign.ExplainUnreadable(output.InputName(name), text, nil); encrypted != nil {
			return encrypted
		}
		in.Note(advice)
		return dotenv.Refusal(name, faults)
	}
	if len(file.References()) > 0 {
		return dsv.Invalid("", name+" has secret() or enc(), so it is a template: store its values with dsvctl env encrypt")
	}
	values := file.PlainValues()
	except := lists.FilterMap(file.Assignments(), func(x dotenv.Assignment) (string, bool) { return x.Name, in.except().match(x.Name) })
	m, faults := file.Mark(nil, in.Literal, except...)
	if len(faults) > 0 && (dotenv.Dialect{}).ExportedNames(text) != nil {
		file.AssumeExported()
		m, faults = file.Mark(nil, in.Literal, except...)
	}
	if len(faults) > 0 {
		in.Note(advice)
		in.faults = file.ExplainForeign(in.Guard, faults)
		return nil
	}
	for _, x := range file.Assignments() {
		_, isAssigned := values[x.Name]
		if x.NameOnly && !isAssigned && !in.except().match(x.Name) { // It may be a part of a value, so it is not shown.
			in.addFault(x.Line, "the line", "has no =: join it to its name, or leave it out with --except. If it begins a section, give --format ini")
		}
	}
	in.all = m.Values
	for _, left := range m.Skipped {
		empty := len(values[left.Name]) == 0
		switch {
		case empty && in.all[left.Name].Len() > 0:
			in.addFault(left.Line, left.Name, "was already assigned a different value: remove one of them")
		case empty && in.AllowEmpty:
			in.add(left.Line, left.Name, nil)
		case empty:
			in.leaveOutEmpty(left.Line, left.Name)
		default:
			in.addFault(left.Line, left.Name, left.Detail+", so it is not imported: leave it out with --except")
		}
	}
	in.Note.Lines("note", m.LiteralNotes)
	envplan.ReportCutOff(in.Note, m.Text)
	for _, name := range slices.Sorted(maps.Keys(in.all)) {
		value := in.all[name].Reveal()
		if len(value) > dsv.MaxValue {
			in.addFault(0, name, tooLargeDetail)
			continue
		}
		if !in.refusesValue(0, name, value) && !utf8.Valid(value) {
			in.Note("WARNING: the value of %s is not UTF-8, and is stored byte for byte: if it is text, save the file as UTF-8", name)
		}
	}
	return nil
}

// readDialect reads a .env file as the named program does.
func (in *Importer) readDialect(text []byte, name string) error {
	dialect, err := dotenv.ParseDialect(name)
	if err != nil {
		return err
	}
	variables, faults := dialect.Read(textfile.Decode(text))
	in.faults = slices.DeleteFunc(faults, func(f dsv.Fault) bool { return f.Name != "" && in.except().match(f.Name) })
	for _, v := range variables {
		_, isKnown := in.all[v.Name]
		switch {
		case in.except().match(v.Name), in.refusesValue(0, v.Name, v.Value.Reveal()):
		case v.Value.Len() == 0 && !in.AllowEmpty && !isKnown:
			in.leaveOutEmpty(0, v.Name)
		default:
			in.add(0, v.Name, v.Value.Reveal())
		}
	}
	return nil
}
