package main

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/tests/faults/failpoints/fail"
	"github.com/dsvault/dsv/tests/kit/overlay"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// declaration matches a point in package hook. Its groups are the name of the constant, and its value.
var declaration = regexp.MustCompile(`(?m)^\t(\w+) +Point = "(.*)"`)

func TestEveryPointIsInTheProductAndPlayed(t *testing.T) {
	source := readProduct(t)
	played := map[hook.Point]int{}
	for _, p := range slices.Concat(inRequest, others) {
		played[p.name]++
	}
	for p := range fail.Steps {
		played[p]++
	}
	declared := declaration.FindAllStringSubmatch(source, -1)
	if len(declared) != len(played) {
		t.Errorf("%d points are declared, and %d are played", len(declared), len(played))
	}
	for _, d := range declared {
		constant, p := d[1], hook.Point(d[2])
		if call := "hook.FailPoint(hook." + constant; !strings.Contains(source, call+")") && !strings.Contains(source, call+",") {
			t.Errorf("the product never reaches hook.%s", constant)
		}
		if played[p] != 1 {
			t.Errorf("points.go and fail.Steps have hook.%s %d times, not once", constant, played[p])
		}
	}
}

// A check of the simulation would go blind if the product lost the call that feeds it.
func TestEveryHookIsInTheProduct(t *testing.T) {
	source := readProduct(t)
	for field := range reflect.TypeFor[hook.Handlers]().Fields() {
		if !strings.Contains(source, "hook."+field.Name+"(") {
			t.Errorf("the product never calls hook.%s", field.Name)
		}
	}
}

func TestWritePathsExist(t *testing.T) {
	for _, path := range fail.WritePaths {
		if _, err := os.Stat(programs.InRoot("internal/node", path)); err != nil {
			t.Error(err)
		}
	}
}

func TestWrappedFileCallsCompile(t *testing.T) {
	list, err := product(programs.InRoot(), nil)
	if err != nil {
		t.Fatal(err)
	}
	wrappers, err := filepath.Abs("fail")
	if err != nil {
		t.Fatal(err)
	}
	checker, err := overlay.NewChecker(programs.InRoot(), "./cmd/...", wrappers)
	if err != nil {
		t.Fatal(err)
	}
	if err := checker.Check(list); err != nil {
		t.Error(err)
	}
}

// readProduct returns the source of all packages below internal/, without their tests.
func readProduct(t *testing.T) string {
	paths, err := goFiles(programs.InRoot("internal"))
	if err != nil {
		t.Fatal(err)
	}
	var source strings.Builder
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		source.Write(text)
	}
	return source.String()
}

func TestSleepOutlastsATransactionTwice(t *testing.T) {
	if fail.Sleep.Microseconds() != 2*meta.MaxSkew {
		t.Errorf("a point sleeps for %v, and a transaction lives for %d µs", fail.Sleep, meta.MaxSkew)
	}
}
