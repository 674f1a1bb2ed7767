package compat

import (
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
)

// publicPackages returns the packages of a release that other modules may import.
func publicPackages(t *testing.T, r *release.Release) []string {
	t.Helper()
	return strings.Fields(r.Run(t, "go", "list", ".", "./client/..."))
}

func TestGoAPI(t *testing.T) {
	compareReleases(t, "go", func(t *testing.T, old *release.Release) []string {
		return goBreaks(t, old, release.Tree)
	})
}

// The step from 0.1 to 0.2 removed names from both packages, and changed a type.
func TestGoAPIComparisonCanFail(t *testing.T) {
	release.Require(t)
	t.Parallel()
	breaks := goBreaks(t, release.Legacy, release.Supported[0])
	expectBreak(t, breaks, "client.Found: removed")
	expectBreak(t, breaks, "dsv.NewTxID: removed")
	expectBreak(t, breaks, "dsv.StoreID: changed")
}

// goBreaks returns the incompatible changes that apidiff finds, each with the name of its package in front.
func goBreaks(t *testing.T, from, to *release.Release) []string {
	t.Helper()
	tool := apidiff(t)
	oldExports := filepath.Join(t.TempDir(), "exports")
	var breaks []string
	for _, pkg := range publicPackages(t, from) {
		from.Run(t, tool, "-w", oldExports, pkg)
		var lines []string
		for line := range strings.Lines(to.Run(t, tool, "-incompatible", oldExports, pkg)) {
			lines = append(lines, strings.TrimSpace(strings.TrimPrefix(line, "- ")))
		}
		if len(lines) == 0 {
			continue
		}
		for _, line := range followAliases(loadPackage(t, from, pkg), loadPackage(t, to, pkg), lines) {
			breaks = append(breaks, path.Base(pkg)+"."+line)
		}
	}
	return breaks
}

// apidiff returns the path of the program. It is a tool of the module in tools, so that it stays out of go.mod.
func apidiff(t *testing.T) string {
	t.Helper()
	cmd := exec.Command("go", "tool", "-n", "apidiff")
	cmd.Dir = filepath.Join(release.Root(t), "tools")
	release.UseOwnModule(cmd)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}
