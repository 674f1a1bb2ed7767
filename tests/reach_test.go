package tests

import (
	"slices"
	"strings"
	"testing"
)

// outOfReach names for each program the folder of which it must link no package.
var outOfReach = map[string]string{
	"cmd/dsvctl":  "internal/server",
	"cmd/dsvnode": "internal/cli",
}

func TestLayersOfPrograms(t *testing.T) {
	g, err := readGraph("..")
	if err != nil {
		t.Fatal(err)
	}
	for program, folder := range outOfReach {
		if chain := g.chainInto(program, folder); chain != nil {
			t.Errorf("%s must reach nothing in %s: %s", program, folder, strings.Join(chain, " imports "))
		}
		for other := range outOfReach {
			if other != program && g.chainInto(other, folder) == nil {
				t.Errorf("%s reaches nothing in %s either, so the rule names the wrong folder", other, folder)
			}
		}
	}
}

func TestLayersOfProgramsCanFail(t *testing.T) {
	own := module + "/"
	g := graph{
		"cmd/dsvctl":        {code: []string{"fmt", module, own + "internal/recovery"}, tests: []string{own + "internal/server/dev"}},
		"internal/recovery": {code: []string{own + "internal/state"}},
	}
	if chain := g.chainInto("cmd/dsvctl", "internal/server"); chain != nil {
		t.Errorf("the import of a test counts: %q", chain)
	}
	g["internal/state"] = imports{code: []string{own + "internal/server/replica"}}
	want := []string{"cmd/dsvctl", "internal/recovery", "internal/state", "internal/server/replica"}
	if chain := g.chainInto("cmd/dsvctl", "internal/server"); !slices.Equal(chain, want) {
		t.Errorf("got %q, want %q", chain, want)
	}
}

// chainInto returns the shortest chain of imports from a package to one in a folder, or nil. Tests do not count.
func (g graph) chainInto(from, folder string) []string {
	seen := map[string]bool{from: true}
	for chains := [][]string{{from}}; len(chains) > 0; chains = chains[1:] {
		chain := chains[0]
		last := chain[len(chain)-1]
		if under(last, folder) {
			return chain
		}
		for _, imp := range g[last].code {
			pkg, ours := strings.CutPrefix(imp, module+"/")
			if ours && !seen[pkg] {
				seen[pkg] = true
				chains = append(chains, append(slices.Clip(chain), pkg))
			}
		}
	}
	return nil
}
