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

// graph maps each package, relative to the module, to the import paths in its files. The root package is ".".
type graph map[string][]string

// readGraph parses the imports of every Go file in the module, whatever its build tags. It leaves out test files.
func readGraph(t *testing.T) graph {
	t.Helper()
	isCode := func(file string) bool { return strings.HasSuffix(file, ".go") && !strings.HasSuffix(file, "_test.go") }
	g := graph{}
	for file, text := range repositoryFiles(t, isCode) {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, text, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		imported := g[path.Dir(file)]
		for _, spec := range parsed.Imports {
			imported = append(imported, strings.Trim(spec.Path.Value, "\"`"))
		}
		g[path.Dir(file)] = imported
	}
	return g
}

func (g graph) packages() []string {
	return slices.Sorted(maps.Keys(g))
}

// shortestChain returns the shortest chain of imports from a package to another of the module that is wanted, or nil.
func (g graph) shortestChain(from string, wanted func(pkg string) bool) []string {
	seen := map[string]bool{from: true}
	for chains := [][]string{{from}}; len(chains) > 0; chains = chains[1:] {
		last := chains[0][len(chains[0])-1]
		for _, imported := range g[last] {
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
