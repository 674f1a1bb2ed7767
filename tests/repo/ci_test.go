package repo

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/programs"
)

// notChecks are the make targets that neither script has to run, besides the benchmarks.
var notChecks = []string{"help", "help-all", "build", "generate", "dist", "image", "kafka-up", "kafka-down", "repro", "test-long"}

// ciSteps returns what both scripts list: a line for each step, with its name and its command.
func ciSteps(t *testing.T) string {
	t.Helper()
	var all []byte
	for _, script := range []string{".ci/run", ".ci/long"} {
		readText(t, script) // The cache of go test notices only the files that the test itself reads.
		out, err := exec.Command(programs.InRoot(script), "--list").CombinedOutput()
		if err != nil {
			t.Fatalf("%s --list: %v\n%s", script, err, out)
		}
		all = append(all, out...)
	}
	return string(all)
}

// namesIn returns the first group of each match of a pattern in a file. One of them must be known.
func namesIn(t *testing.T, file, pattern, known string) (names []string) {
	t.Helper()
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(readText(t, file), -1) {
		names = append(names, m[1])
	}
	if !slices.Contains(names, known) {
		t.Fatalf("%s is not among the names that were found in %s: %q", known, file, names)
	}
	return names
}

func TestEveryCheckIsInAScript(t *testing.T) {
	steps := ciSteps(t)
	runs := func(pattern string) bool { return regexp.MustCompile(`(?m) make ` + pattern).MatchString(steps) }
	targets := namesIn(t, "Makefile", `(?m)^([a-z][a-z0-9-]*):`, "lint")
	for _, target := range targets {
		isCheck := !slices.Contains(notChecks, target) && !strings.HasPrefix(target, "bench")
		if isCheck && !runs(target+`( |$)`) {
			t.Errorf("neither .ci/run nor .ci/long runs make %s: add a step, or add the target to notChecks", target)
		}
	}
	drills := namesIn(t, "tests/faults/drill/main.go", `\{"([a-z0-9-]+)", .*\(\*drill\)\.`, "power")
	for _, drill := range drills {
		if !runs(`drill DRILL=` + drill + `$`) {
			t.Errorf("neither .ci/run nor .ci/long runs the drill %s: add a step", drill)
		}
	}
	if !runs(`mutants$`) {
		t.Error("no step runs all mutants")
	}
	for _, m := range regexp.MustCompile(` make (\S+)(?: DRILL=(\S+))?`).FindAllStringSubmatch(steps, -1) {
		if !slices.Contains(targets, m[1]) || m[2] != "" && !slices.Contains(drills, m[2]) {
			t.Errorf("a step runs%s, which does not exist", m[0])
		}
	}
}

func TestAnUnknownStepRunsNothing(t *testing.T) {
	out, err := exec.Command(programs.InRoot(".ci/run"), "no-such-step").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "there is no step no-such-step") || strings.Contains(string(out), "==") {
		t.Errorf("error %v, and output:\n%s", err, out)
	}
}

func TestABackgroundStepFailsTheRun(t *testing.T) {
	const script = `source "$(dirname "$0")/steps.sh"
		scratch=$1
		background_step early "echo its output; exit 3"
		step late true
		run_steps early late`
	out, err := exec.Command("bash", "-c", script, programs.InRoot(".ci/run"), t.TempDir()).CombinedOutput()
	want := regexp.MustCompile(`(?s)== late took .*\nits output\n.*== failed: early\n$`)
	if err == nil || !want.Match(out) {
		t.Errorf("error %v, and output:\n%s", err, out)
	}
}
