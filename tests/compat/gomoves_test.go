package compat

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
)

// apidiff reports a type that has moved to another package as changed, even if an alias keeps its name, and then
// does not compare its members. This file follows such aliases.

// moves maps the name of each moved type to its new qualified name.
type moves map[string]string

var (
	typeName   = regexp.MustCompile(`[\w./]*\w`)
	changeLine = regexp.MustCompile(`^\S+: changed from (.+) to (.+)$`)
)

// apply returns the text of an old type as it reads after the moves.
func (m moves) apply(oldType string) string {
	return typeName.ReplaceAllStringFunc(oldType, func(name string) string {
		if moved, ok := m[name]; ok {
			return moved
		}
		return name
	})
}

// followAliases removes the lines of apidiff that only report a move, and adds the breaks in the moved types.
func followAliases(before, after *types.Package, lines []string) []string {
	moved := moves{}
	for _, name := range before.Scope().Names() {
		old, wasType := before.Scope().Lookup(name).(*types.TypeName)
		current, isType := after.Scope().Lookup(name).(*types.TypeName)
		if wasType && isType && !old.IsAlias() && current.IsAlias() {
			moved[name] = types.TypeString(types.Unalias(current.Type()), types.RelativeTo(after))
		}
	}
	lines = slices.DeleteFunc(lines, func(line string) bool {
		match := changeLine.FindStringSubmatch(line)
		return match != nil && moved.apply(match[1]) == match[2]
	})
	for name := range moved {
		lines = append(lines, moved.memberBreaks(before.Scope().Lookup(name), after.Scope().Lookup(name))...)
	}
	slices.Sort(lines)
	return lines
}

// memberBreaks compares the exported fields and methods of a moved type.
func (m moves) memberBreaks(old, current types.Object) []string {
	var breaks []string
	compare := func(name string, before, after types.Type) {
		from := m.apply(typeText(before, old.Pkg()))
		to := typeText(after, current.Pkg())
		if from != to {
			breaks = append(breaks, fmt.Sprintf("%s: changed from %s to %s", name, from, to))
		}
	}

	if types.Comparable(old.Type()) && !types.Comparable(current.Type()) {
		breaks = append(breaks, old.Name()+": no longer comparable")
	}

	var members []types.Object
	for method := range types.NewMethodSet(types.NewPointer(old.Type())).Methods() {
		members = append(members, method.Obj())
	}
	if fields, ok := old.Type().Underlying().(*types.Struct); ok {
		for field := range fields.Fields() {
			members = append(members, field)
		}
	} else {
		compare(old.Name(), old.Type().Underlying(), current.Type().Underlying())
	}

	for _, member := range members {
		if !member.Exported() {
			continue
		}
		name := old.Name() + "." + member.Name()
		found, path, _ := types.LookupFieldOrMethod(current.Type(), true, nil, member.Name())
		_, isField := member.(*types.Var)
		switch {
		case found == nil:
			breaks = append(breaks, name+": removed")
		case isField && len(path) > 1:
			breaks = append(breaks, name+": moved into an embedded struct, so a struct literal cannot name it")
		default:
			compare(name, member.Type(), found.Type())
		}
	}
	return breaks
}

// typeText returns a type as pkg spells it, without the names of parameters and results.
func typeText(typ types.Type, pkg *types.Package) string {
	signature, ok := typ.(*types.Signature)
	if !ok {
		return types.TypeString(typ, types.RelativeTo(pkg))
	}
	list := func(tuple *types.Tuple) string {
		var texts []string
		for v := range tuple.Variables() {
			texts = append(texts, typeText(v.Type(), pkg))
		}
		return strings.Join(texts, ", ")
	}
	return fmt.Sprintf("func(%s) (%s)", list(signature.Params()), list(signature.Results()))
}

// loadPackage returns the types of a package of a release.
func loadPackage(t *testing.T, r *release.Release, path string) *types.Package {
	t.Helper()
	exportFile := strings.TrimSpace(r.Run(t, "go", "list", "-export", "-f", "{{.Export}}", path))
	open := func(string) (io.ReadCloser, error) { return os.Open(exportFile) }
	pkg, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(path)
	must(t, err)
	return pkg
}
