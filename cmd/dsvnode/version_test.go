package main

import (
	"os/exec"
	"regexp"
	"testing"

	"github.com/dsvault/dsv/internal/node"
)

// The command and the flag both name the version of DSV, and the Badger of this very build.
func TestVersion(t *testing.T) {
	patch := "patched"
	if !node.Badger().Patched {
		patch = "unpatched"
	}
	want := regexp.MustCompile(`\bdsv \S+\nbadger v4\.\d+\.\d+, ` + patch + `\n$`)
	for _, arg := range []string{"version", "--version"} {
		out, err := exec.CommandContext(t.Context(), "dsvnode", arg).Output()
		if err != nil || !want.Match(out) {
			t.Errorf("dsvnode %s: %v: got %q, want a match of %q", arg, err, out, want)
		}
	}
}
