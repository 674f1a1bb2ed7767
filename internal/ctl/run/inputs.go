package run

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/envfile/foreign"
)

// Inputs are the environment and the files that a program gets.
type Inputs struct {
	env   []string
	files map[string]string // the value for each path

	secrets map[string]maskable // by name, for masking
}

// Equal reports whether a program would get the same from both.
func (s Inputs) Equal(other Inputs) bool {
	return slices.Equal(s.env, other.env) && maps.Equal(s.files, other.files)
}

// maxVariable is what Linux takes for one NAME=value.
const maxVariable = 128 << 10

const tooLargeDetail = "too large for an environment, where a variable can hold 128 KiB: " +
	"select fewer with --only, and pass large ones as files, with secret(NAME | file)"

// isTooLargeAfter reports whether the environment may be too large to start a program that could start with
// the environment before.
func (s Inputs) isTooLargeAfter(before []string) bool {
	limit := max(1<<20, len(strings.Join(before, ""))+1<<16) // Linux takes 2 MiB.
	return len(strings.Join(s.env, "")) > limit ||
		slices.ContainsFunc(s.env, func(v string) bool { return len(v) >= maxVariable && !slices.Contains(before, v) })
}

// CheckAfter returns an error if a program that could start with the inputs before may fail to start with s.
func (s Inputs) CheckAfter(before Inputs) error {
	if s.isTooLargeAfter(before.env) {
		return dsv.Invalid("", "the new values are "+tooLargeDetail)
	}
	return nil
}

// withoutDSVVariables removes the variables of dsvctl, which may hold its token, from an environment.
func withoutDSVVariables(env []string) []string {
	return slices.DeleteFunc(env, isDSVVariable)
}

func isDSVVariable(variable string) bool {
	name, _, _ := strings.Cut(foldName(variable), "=")
	return strings.HasPrefix(name, "DSV_") && !slices.Contains([]string{contextVariable, environmentVariable, fingerprintVariable}, name)
}

// Programs inherit only these variables of dsvctl, which hold no credential.
// They make a nested dsvctl use the same cluster and environment, and stay in end-to-end mode.
const (
	contextVariable     = "DSV_CONTEXT"
	environmentVariable = "DSV_ENVIRONMENT"
	fingerprintVariable = "DSV_FINGERPRINT"
)

// PassContext sets DSV_CONTEXT and DSV_FINGERPRINT for all programs that are started from now on. "" unsets one.
func PassContext(name, fingerprint string) {
	setOrUnset(contextVariable, name)
	setOrUnset(fingerprintVariable, fingerprint)
}

// PassEnvironment is like PassContext for DSV_ENVIRONMENT.
func PassEnvironment(name string) { setOrUnset(environmentVariable, name) }

func setOrUnset(variable, value string) {
	if value == "" {
		_ = os.Unsetenv(variable)
		return
	}
	_ = os.Setenv(variable, value) // None has a NUL.
}

// inherited looks a variable up as the program would inherit it.
func inherited(name string) (string, bool) {
	value, ok := os.LookupEnv(name)
	return value, ok && !isDSVVariable(name)
}

// CheckFiles returns what run refuses in a file and its overlays, whatever their secrets are. It asks no node.
func CheckFiles(e *resolve.File, allow []string) error {
	anyValue := func(dotenv.Ref, *string) (dsv.Secret, bool) { return dsv.SecretOf([]byte("x")), true }
	filled, _ := fillParts(e.Parts(), anyValue) // Whether the values settle depends on the real ones.
	for i, part := range e.Parts() {
		file := filled[i]
		faults := slices.Concat(unallowedFaults(part.Parsed, e.Only, allow), file.UnexpandedFaults(), file.GluedReferences())
		for _, r := range part.Parsed.References() {
			if r.Kind != dotenv.Secret {
				faults = append(faults, dsv.Fault{Line: r.Line, Name: r.String(), Code: dsv.CodeInvalid, Detail: "is not stored yet: run dsvctl env encrypt"})
			}
		}
		if len(faults) > 0 {
			return part.Refuse(faults)
		}
	}
	return nil
}

// DryRun takes all steps that precede the start of a program, but writes no file. Its only notes are about empty values.
func DryRun(ctx context.Context, c *client.Client, note output.NoteFunc, e *resolve.File, allow []string, own Credentials) error {
	silent := func(string, ...any) {}
	if _, err := Fetch(ctx, c, silent, e, allow); err != nil {
		return err
	}
	note.Lines("WARNING", emptyValues(e))
	s, err := BuildInputs(silent, e, "/")
	if s.isTooLargeAfter(os.Environ()) {
		return dsv.Invalid("", "the values are "+tooLargeDetail)
	}
	return cmp.Or(err, own.Check(s, allow))
}

// emptyValues lists the empty secrets of a file that was read, and its lines without a value. A reference with a default
// is optional, so it may be empty.
func emptyValues(e *resolve.File) []dsv.Fault {
	empty := lists.FilterMap(e.Parsed.References(), func(r dotenv.Ref) (dsv.Fault, bool) {
		r.Filter = ""
		value, found := e.Lookup(r)
		return dsv.Fault{Line: r.Line, Name: r.String(), Detail: "is empty"}, found && value.Len() == 0 && !r.HasDefault
	})
	plain := e.Parsed.PlainValues()
	return append(empty, lists.FilterMap(e.Parsed.Assignments(), func(x dotenv.Assignment) (dsv.Fault, bool) {
		return dsv.Fault{Line: x.Line, Name: x.Name, Detail: "is empty"}, x.Plain && len(plain[x.Name]) == 0
	})...)
}

// Fetch reads the secrets of e. A variable that can make programs run other code is refused, unless allow names it.
func Fetch(ctx context.Context, c *client.Client, note output.NoteFunc, e *resolve.File, allow []string) (resolve.Answer, error) {
	if err := check(e, allow); err != nil {
		return resolve.Answer{}, err
	}
	if err := e.CheckEmptyLines(ctx, c, note); err != nil {
		return resolve.Answer{}, err
	}
	return e.FetchAnswer(ctx, c, note, e.References())
}

// Restore is like Fetch, but takes the values from an earlier answer instead of the cluster.
func Restore(e *resolve.File, allow []string, earlier resolve.Answer) error {
	if err := check(e, allow); err != nil {
		return err
	}
	return e.Restore(earlier)
}

func check(e *resolve.File, allow []string) error {
	if e.Generated && len(e.Original) == 0 {
		return &dsv.Error{Kind: dsv.KindNotFound, Code: dsv.CodeNotFound, Detail: "there is no secret in " + e.NS.String() + ": check the namespace"}
	}
	for _, part := range e.Parts() {
		if faults := unallowedFaults(part.Parsed, e.Only, allow); len(faults) > 0 {
			return part.Refuse(faults)
		}
	}
	return nil
}

// unallowedFaults returns a fault for each line that a program gets only with --allow.
func unallowedFaults(f *dotenv.File, only, allow []string) []dsv.Fault {
	return append(loaderFaults(f, only, allow), f.ForeignFaults(foreign.Guard{Allowed: allow})...)
}

// BuildInputs builds the inputs for e after Fetch or Restore, and wipes the values in e.
// The environment is ours without DSV_*, plus the variables of e. The paths of the files are in dir.
func BuildInputs(note output.NoteFunc, e *resolve.File, dir string) (Inputs, error) {
	defer e.Wipe()
	files := map[string]string{}
	lookup := func(r dotenv.Ref, override *string) (dsv.Secret, bool) {
		value, ok := e.Lookup(r)
		if override != nil {
			value, ok = dotenv.Lookup(r.NS, r.At, map[string]dsv.Secret{r.ID(): dsv.SecretOf([]byte(*override))})(r)
		}
		if !r.AsFile {
			return value, ok
		}
		path := filepath.Join(dir, fileName(r))
		files[path] = string(value.Reveal())
		return dsv.SecretOf([]byte(path)), ok
	}
	var variables []dotenv.Variable
	filled, err := fillParts(e.Parts(), lookup)
	if err != nil {
		return Inputs{}, err
	}
	for i, part := range e.Parts() {
		own, err := variablesOf(note, part, filled[i], e.Only)
		if err != nil {
			return Inputs{}, err
		}
		replaced := lists.Set(lists.Map(own, func(v dotenv.Variable) string { return foldName(v.Name) }))
		variables = slices.DeleteFunc(variables, func(v dotenv.Variable) bool { return replaced[foldName(v.Name)] })
		variables = append(variables, own...)
	}
	for _, o := range e.Overridden {
		note("note: %s overrides %s", o.File, strings.Join(o.Names, ", "))
	}
	reportOverridden(note, e, variables)
	env := slices.DeleteFunc(withoutDSVVariables(os.Environ()), func(s string) bool {
		name, _, _ := strings.Cut(s, "=")
		return slices.ContainsFunc(variables, func(v dotenv.Variable) bool { return foldName(v.Name) == foldName(name) })
	})
	env = append(env, lists.Map(variables, func(v dotenv.Variable) string { return v.Name + "=" + string(v.Value.Reveal()) })...)
	return Inputs{env, files, secretsOf(e)}, nil
}

// variablesOf returns the variables that a part passes on. file is the part with its values.
func variablesOf(note output.NoteFunc, part resolve.Part, file *dotenv.File, only []string) ([]dotenv.Variable, error) {
	if only != nil {
		file = file.Only(only)
	}
	variables, faults := file.Variables()
	faults = slices.Concat(faults, file.UnexpandedFaults(), file.GluedReferences(), systemFaults(variables), nextJSFaults(part.Name, variables))
	if len(faults) > 0 {
		return nil, part.Refuse(faults)
	}
	plain, _ := dotenv.ParseDialect("json") // Like an environment, JSON expands no variables.
	note.Lines("note", file.Ambiguous(plain))
	return variables, nil
}

// reportOverridden names the variables that the program would otherwise get with another value: from the environment,
// or from a file like .env.test, which frameworks let the environment override.
func reportOverridden(note output.NoteFunc, e *resolve.File, variables []dotenv.Variable) {
	parts := e.Parts()
	source := strings.Join(lists.Map(parts, func(p resolve.Part) string { return p.Name }), " or ")
	report := func(where, advice string, get func(string) (string, bool)) {
		names := lists.FilterMap(variables, func(v dotenv.Variable) (string, bool) {
			old, ok := get(v.Name)
			return v.Name, ok && old != string(v.Value.Reveal())
		})
		if len(names) > 0 {
			note("note: the program gets %s from %s, not from %s%s", strings.Join(names, ", "), source, where, advice)
		}
	}
	report("the environment", "", os.LookupEnv)
	others, _ := filepath.Glob(".env.*") // fails for a bad pattern only
	for _, name := range others {
		isPassed := slices.ContainsFunc(parts, func(p resolve.Part) bool { return outfile.Same(name, p.Name) })
		if f := resolve.Peek(name); f != nil && readByNextJS.MatchString(name) && !isPassed {
			plain := f.PlainValues()
			report(name, ". To let that file decide, pass the secrets alone, with --only", func(n string) (string, bool) {
				v, ok := plain[n]
				return string(v), ok
			})
		}
	}
}

// readByNextJS matches the files that Next.js and other frameworks look for. For each name in them, Next.js expands
// variables in the value from the environment. expandedByNextJS matches the values that this changes.
var (
	readByNextJS     = regexp.MustCompile(`^\.env(\.(development|production|test))?(\.local)?$`)
	expandedByNextJS = regexp.MustCompile(`\$\{?\w|\\\$`)
)

// nextJSFaults lists the variables that Next.js would change, if it is installed beside the file.
func nextJSFaults(file string, variables []dotenv.Variable) []dsv.Fault {
	if _, err := os.Stat(filepath.Join(filepath.Dir(file), "node_modules/@next/env")); err != nil || !readByNextJS.MatchString(filepath.Base(file)) {
		return nil
	}
	detail := "has a $, which Next.js expands because it reads " + file + " too: give the file a name that it does not read, like .env.dsv"
	return lists.FilterMap(variables, func(v dotenv.Variable) (dsv.Fault, bool) {
		return dsv.Fault{Name: v.Name, Code: dsv.CodeInvalid, Detail: detail}, expandedByNextJS.Match(v.Value.Reveal())
	})
}
