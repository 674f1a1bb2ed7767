package resolve

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// overlay is a .env file that overrides variables of a template. All files share one request, in which the lines of
// each follow those of the one before.
type overlay struct {
	name   string
	parsed *dotenv.File
	offset int // the number of lines before it
}

// overlayAt returns the overlay that has a line of the request, or nil for the template.
func (s *Scope) overlayAt(line int) *overlay {
	for i, o := range slices.Backward(s.overlays) {
		if line > o.offset {
			return &s.overlays[i]
		}
	}
	return nil
}

func (s *Scope) describeLine(line int) string {
	if o := s.overlayAt(line); o != nil {
		return fmt.Sprintf("line %d of %s", line-o.offset, o.name)
	}
	return fmt.Sprintf("line %d", line)
}

// Overridden has the variables that a file takes over from those before it.
type Overridden struct {
	File  string
	Names []string
}

// Combine lets later files override the variables of e, and keeps only the variables of only, unless that is empty.
// It drops the lines that no variable needs any more, so that their secrets are not read. It does not change later.
func (e *File) Combine(later []*File, only []string) error {
	files := append([]*File{e}, later...)
	assigned := map[string]bool{}
	for _, f := range files {
		maps.Copy(assigned, lists.Set(assignedIn(f.Parsed)))
	}
	where := strings.Join(lists.Map(files, func(f *File) string { return f.Name }), " or ")
	faults := lists.FilterMap(only, func(n string) (dsv.Fault, bool) {
		return dsv.Fault{Name: n, Code: dsv.CodeInvalid, Detail: "has no value in " + where + ": check how the name is written"}, !assigned[n]
	})
	if len(faults) > 0 {
		return dotenv.Refusal(e.Name, faults)
	}
	if len(only) > 0 {
		assigned = lists.Set(only)
	}
	parsed := neededLines(lists.Map(files, func(f *File) *dotenv.File { return f.Parsed }), assigned)
	e.Overridden = overriddenIn(files, parsed)
	e.Parsed = parsed[0]
	e.Only = only
	offset := 0
	for i, f := range later {
		offset += bytes.Count(files[i].Original, []byte("\n")) + 1
		e.overlays = append(e.overlays, overlay{f.Name, parsed[i+1], offset})
		e.NS = cmp.Or(e.NS, f.NS)
	}
	return nil
}

// overriddenIn returns the variables that each file takes over. needed has the result of neededLines.
func overriddenIn(files []*File, needed []*dotenv.File) (all []Overridden) {
	earlier := map[string]bool{} // what the files so far set or use
	for i, f := range files {
		again := slices.DeleteFunc(assignedIn(needed[i]), func(name string) bool { return !earlier[name] })
		if len(again) > 0 {
			all = append(all, Overridden{f.Name, again})
		}
		maps.Copy(earlier, lists.Set(assignedIn(f.Parsed)))
		for _, name := range assignedIn(needed[i]) {
			maps.Copy(earlier, lists.Set(slices.Concat(f.Parsed.Uses(name), secretsUsedBy(f.Parsed, name))))
		}
	}
	return all
}

// assignedIn returns the names that have a value in a file, sorted and each once.
func assignedIn(f *dotenv.File) []string {
	names := lists.FilterMap(f.Assignments(), func(x dotenv.Assignment) (string, bool) { return x.Name, !x.NameOnly })
	slices.Sort(names)
	return slices.Compact(names)
}

// neededLines returns each file with only the lines that give a wanted variable its value, or a part of it.
func neededLines(files []*dotenv.File, wanted map[string]bool) []*dotenv.File {
	assigned := lists.Map(files, func(f *dotenv.File) map[string]bool { return lists.Set(assignedIn(f)) })
	needed := lists.Map(files, func(*dotenv.File) map[string]bool { return map[string]bool{} })
	var need func(name string, from, to int) // It takes the lines of the last file in [from, to) that sets the name.
	need = func(name string, from, to int) {
		i := to - 1
		for i >= from && !assigned[i][name] {
			i--
		}
		if i < from || needed[i][name] {
			return
		}
		needed[i][name] = true
		for _, used := range files[i].Uses(name) {
			if used == name {
				need(used, 0, i)
			} else {
				need(used, 0, len(files))
			}
		}
		for _, used := range secretsUsedBy(files[i], name) {
			need(used, i+1, len(files))
		}
	}
	for name := range wanted {
		need(name, 0, len(files))
	}
	parsed := make([]*dotenv.File, len(files))
	for i, f := range files {
		parsed[i] = f.Only(slices.Concat(slices.Collect(maps.Keys(needed[i])), inheritedIn(f)))
	}
	return parsed
}

// inheritedIn returns the names that a file has only without a value, and so takes from the environment.
func inheritedIn(f *dotenv.File) []string {
	assigned := lists.Set(assignedIn(f))
	return lists.FilterMap(f.Assignments(), func(x dotenv.Assignment) (string, bool) { return x.Name, !assigned[x.Name] })
}

// secretsUsedBy returns the keys in the lines of a name for which [FollowsVariable] holds.
func secretsUsedBy(f *dotenv.File, name string) []string {
	return lists.FilterMap(f.ReferencesOf(name), func(r dotenv.Ref) (string, bool) {
		return r.Key.String(), r.Key.String() != name && FollowsVariable(f, r)
	})
}

// FollowsVariable reports whether a reference of f takes the value that a later file gives the variable of its name.
// That holds for the environment's current secret, unless f means something else by the variable.
func FollowsVariable(f *dotenv.File, r dotenv.Ref) bool {
	return r.Kind == dotenv.Secret && r.ValueID() == r.Key.String() && !f.Repurposes(r.Key.String())
}

// Part is the template of a File, or one of the files that override it.
type Part struct {
	Name   string
	Parsed *dotenv.File
	Refuse func([]dsv.Fault) error // returns the error for faults in its lines
}

// Parts returns the template and the files that override it, in their order.
func (e *File) Parts() []Part {
	parts := []Part{{e.Name, e.Parsed, e.Refuse}}
	for _, o := range e.overlays {
		parts = append(parts, Part{o.name, o.parsed, func(faults []dsv.Fault) error { return dotenv.Refusal(o.name, faults) }})
	}
	return parts
}

// References returns the references of all parts, with their lines in the request.
func (e *File) References() []dotenv.Ref {
	refs := slices.Clone(e.Parsed.References())
	for _, o := range e.overlays {
		for _, r := range o.parsed.References() {
			r.Line += o.offset
			refs = append(refs, r)
		}
	}
	return refs
}
