package repo

import (
	"go/parser"
	"go/token"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/dsvault/dsv"

// graph maps each package, relative to the module, to its imports. The root package is ".".
type graph map[string]imports

// imports has the import paths of a package's own files, and those of its test files.
type imports struct{ code, tests []string }

// readGraph parses the imports of every Go file in the module, whatever its build tags.
func readGraph(t *testing.T) graph {
	t.Helper()
	g := graph{}
	for file, text := range repositoryFiles(t, func(file string) bool { return strings.HasSuffix(file, ".go") }) {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, text, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		found := g[path.Dir(file)]
		for _, spec := range parsed.Imports {
			imported := strings.Trim(spec.Path.Value, "\"`")
			if strings.HasSuffix(file, "_test.go") {
				found.tests = append(found.tests, imported)
			} else {
				found.code = append(found.code, imported)
			}
		}
		g[path.Dir(file)] = found
	}
	return g
}

func (g graph) packages() []string {
	return slices.Sorted(maps.Keys(g))
}

// shortestChain returns the shortest chain of imports from a package to another of the module that is wanted, or nil.
// The imports of tests do not count.
func (g graph) shortestChain(from string, wanted func(pkg string) bool) []string {
	seen := map[string]bool{from: true}
	for chains := [][]string{{from}}; len(chains) > 0; chains = chains[1:] {
		last := chains[0][len(chains[0])-1]
		for _, imported := range g[last].code {
			pkg, ours := inModule(imported)
			if !ours || seen[pkg] {
				continue
			}
			seen[pkg] = true
			chain := append(slices.Clip(chains[0]), pkg)
			if wanted(pkg) {
				return chain
			}
			chains = append(chains, chain)
		}
	}
	return nil
}

// inModule returns an import path relative to the module, and whether it belongs to the module.
func inModule(imported string) (string, bool) {
	if imported == module {
		return ".", true
	}
	return strings.CutPrefix(imported, module+"/")
}
