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
		names := assignedIn(f.Parsed)
		again := slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !assigned[n] || !isAmong(n, only) })
		if len(again) > 0 {
			e.Overridden = append(e.Overridden, Overridden{f.Name, again})
		}
		maps.Copy(assigned, lists.Set(names))
	}
	where := strings.Join(lists.Map(files, func(f *File) string { return f.Name }), " or ")
	faults := lists.FilterMap(only, func(n string) (dsv.Fault, bool) {
		return dsv.Fault{Name: n, Code: dsv.CodeInvalid, Detail: "has no value in " + where + ": check how the name is written"}, !assigned[n]
	})
	if len(faults) > 0 {
		return dotenv.Refusal(e.Name, faults)
	}
	parsed := neededLines(files, only)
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

func isAmong(name string, only []string) bool { return len(only) == 0 || slices.Contains(only, name) }

// assignedIn returns the names that have a value in a file, sorted and each once.
func assignedIn(f *dotenv.File) []string {
	names := lists.FilterMap(f.Assignments(), func(x dotenv.Assignment) (string, bool) { return x.Name, !x.NameOnly })
	slices.Sort(names)
	return slices.Compact(names)
}

// neededLines returns each file with only the lines that give a wanted variable its value, or a part of it.
func neededLines(files []*File, only []string) []*dotenv.File {
	parsed := make([]*dotenv.File, len(files))
	overridden := map[string]bool{}
	usedLater := map[string]bool{}
	for i, f := range slices.Backward(files) {
		wanted := lists.FilterMap(f.Parsed.Assignments(), func(x dotenv.Assignment) (string, bool) {
			return x.Name, usedLater[x.Name] || !overridden[x.Name] && isAmong(x.Name, only)
		})
		needed := f.Parsed.Needs(wanted)
		parsed[i] = f.Parsed.Only(needed)
		for _, name := range assignedIn(f.Parsed) {
			overridden[name] = true
			delete(usedLater, name)
		}
		maps.Copy(usedLater, lists.Set(needed[len(wanted):]))
	}
	return parsed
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
