package envplan

import (
	"path"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Selection chooses plain values of a file. Names and Except may have patterns.
type Selection struct {
	All    bool
	Names  []string
	Except []string
}

// IsEmpty reports whether no value is asked for.
func (s Selection) IsEmpty() bool { return !s.All && len(s.Names) == 0 }

// Mark returns e with enc() in the place of each chosen value, and adds those to values.
func (p *Planner) Mark(e *resolve.File, s Selection, values map[string]dsv.Secret) (*resolve.File, error) {
	if s.IsEmpty() {
		return e, nil
	}
	found, faults := matchNames(e, "--only", s.Names)
	except, more := matchNames(e, "--except", s.Except)
	if faults = append(faults, more...); len(faults) > 0 {
		return nil, dotenv.Refusal(e.Name, faults)
	}
	excepted := lists.Set(except)
	found = slices.DeleteFunc(found, func(n string) bool { return excepted[n] })
	chosen := lists.Set(found)
	var pick func(string) bool
	if !s.All && len(found) == 0 {
		return nil, dsv.Invalid("", "--except excludes everything that --only selects, so nothing was stored or written")
	} else if !s.All {
		pick = func(n string) bool { return chosen[n] }
	}
	m, faults := e.Parsed.Mark(pick, p.Literal, except...)
	if len(faults) == 0 {
		faults = notStored(e, s.Names, found, m.Skipped)
	}
	if len(faults) > 0 {
		return nil, dotenv.Refusal(e.Name, e.Parsed.ExplainForeign(p.Guard, faults))
	}
	p.Note.Lines("left as it is", m.Skipped)
	p.Note.Lines("note", m.LiteralNotes)
	p.reportRequoted(m.Requoted)
	for n, v := range m.Values {
		if _, twice := values[n]; twice {
			return nil, dsv.Invalid("", "value of "+n+" is given both with --value and in the file")
		}
		values[n] = v
	}
	marked, err := resolve.Parse(e.Name, m.Text, e.Options)
	if err == nil {
		marked.Original = e.Original
	}
	return marked, err
}

// matchNames lists the names in e that have a value and match one of names, which may be patterns.
// A name or pattern without a match is a fault.
func matchNames(e *resolve.File, flag string, names []string) (found []string, faults []dsv.Fault) {
	for _, n := range names {
		before := len(found)
		for _, x := range e.Parsed.Assignments() {
			match, err := path.Match(strings.ReplaceAll(n, "[", `\[`), x.Name)
			if err != nil {
				return nil, []dsv.Fault{{Name: n, Code: dsv.CodeInvalid, Detail: "is not a valid pattern: write it like DB_*"}}
			}
			if match && !x.NameOnly {
				found = append(found, x.Name)
			}
		}
		if len(found) == before {
			faults = append(faults, dsv.Fault{Name: n, Code: dsv.CodeInvalid, Detail: "has no value in " + e.Name + ": check how the name is written" + leaveOutAdvice + flag})
		}
	}
	return found, faults
}

const leaveOutAdvice = "; to go on without it, leave it out of "

// notStored returns a fault for each found name whose value would stay in the file, whole or in part. left lists the
// plain values that cannot be stored. Such a value is no fault if only a pattern matched it and some other value can be
// stored. NAME=secret(NAME) is no fault either, so that a command can be run again.
func notStored(e *resolve.File, names, found []string, left []dsv.Fault) []dsv.Fault {
	var faults []dsv.Fault
	isFound := lists.Set(found)
	isLeft := lists.Set(lists.Map(left, func(f dsv.Fault) string { return f.Name }))
	storable := slices.ContainsFunc(found, func(n string) bool { return !isLeft[n] })
	for _, f := range left {
		if slices.Contains(names, f.Name) || len(names) > 0 && !storable {
			f.Detail += leaveOutAdvice + "--only"
			faults = append(faults, f)
		}
	}
	for _, x := range e.Parsed.Assignments() {
		if isFound[x.Name] && !x.NameOnly && !x.Plain && !x.SelfRef {
			faults = append(faults, dsv.Fault{Line: x.Line, Name: x.Name, Code: dsv.CodeInvalid, Detail: "has a reference in its value: only a plain value can be stored" + leaveOutAdvice + "--only"})
		}
	}
	return faults
}
