package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// Faults collects what is wrong with a configuration. Each fault has the path of its key, such as "quorum.w",
// and its line if the text is known. Only the first fault of a value is kept, so that the cause is not hidden
// among its consequences. The zero Faults is ready to use.
type Faults struct {
	// Unparsed is set if the text is not YAML. Further checks would only report spurious faults.
	Unparsed bool

	list  []dsv.Fault
	lines map[string]int // by path
}

// within reports whether path is block, or a key or row inside of block.
func within(path, block string) bool {
	return path == block || strings.HasPrefix(path, block+".") || strings.HasPrefix(path, block+"[")
}

// Add records that the value at path is wrong. The message says what to do.
func (f *Faults) Add(path, format string, a ...any) {
	f.addAt(f.lineOf(path), path, fmt.Sprintf(format, a...))
}

func (f *Faults) addAt(line int, path, detail string) {
	if !f.Has(path) {
		f.list = append(f.list, dsv.Fault{Line: line, Name: path, Code: dsv.CodeInvalid, Detail: detail})
	}
}

// addLines records each line of an error of package identity as a fault of its own. It ignores nil.
func (f *Faults) addLines(path string, err error) {
	if err == nil {
		return
	}
	for line := range strings.SplitSeq(err.Error(), "\n") {
		detail := strings.TrimPrefix(line, "identity: ")
		f.list = append(f.list, dsv.Fault{Line: f.lineOf(path), Name: path, Code: dsv.CodeInvalid, Detail: detail})
	}
}

// lineOf returns the line of path, or of the nearest block around it, or 0.
func (f *Faults) lineOf(path string) int {
	for path != "" && f.lines[path] == 0 {
		path = path[:max(strings.LastIndexAny(path, ".["), 0)]
	}
	return f.lines[path]
}

// Given reports whether the decoded text has the key at path.
func (f *Faults) Given(path string) bool {
	_, ok := f.lines[path]
	return ok
}

// Has reports whether path, or a block around it, has a fault already.
func (f *Faults) Has(path string) bool {
	return slices.ContainsFunc(f.list, func(fault dsv.Fault) bool {
		return fault.Name != "" && within(path, fault.Name)
	})
}

// Err returns nil if there is no fault. Otherwise it returns a KindInvalid error whose text and Faults list all
// of them in the order of their lines. The error's Op is what, and its Path is file, which may be empty.
func (f *Faults) Err(what, file string) error {
	if len(f.list) == 0 {
		return nil
	}
	slices.SortStableFunc(f.list, func(a, b dsv.Fault) int { return a.Line - b.Line })
	var b strings.Builder
	if len(f.list) == 1 {
		b.WriteString("has 1 fault:")
	} else {
		fmt.Fprintf(&b, "has %d faults:", len(f.list))
	}
	for _, fault := range f.list {
		b.WriteString("\n  ")
		if fault.Line > 0 {
			fmt.Fprintf(&b, "line %d: ", fault.Line)
		}
		if fault.Name != "" {
			b.WriteString(fault.Name + ": ")
		}
		b.WriteString(fault.Detail)
	}
	return &dsv.Error{
		Kind:   dsv.KindInvalid,
		Code:   dsv.CodeInvalid,
		Op:     what,
		Path:   file,
		Detail: b.String(),
		Faults: f.list,
	}
}
