package repo

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// TestReleaseNumbersAgree holds each place that names this release to version.Release.
func TestReleaseNumbersAgree(t *testing.T) {
	parts := regexp.MustCompile(`^(\d+\.\d+)\.\d+(-dev)?$`).FindStringSubmatch(version.Release)
	if parts == nil {
		t.Fatalf("version.Release is %q, want a form like 1.2.0 or 1.2.0-dev", version.Release)
	}
	series := parts[1]
	expect := func(place, text, pattern, want string) {
		t.Helper()
		if m := regexp.MustCompile("(?m)" + pattern).FindStringSubmatch(text); m == nil || m[1] != want {
			t.Errorf("%s has %q at %s, want %s", place, m, pattern, want)
		}
	}

	type place struct{ file, pattern, want string }
	places := []place{
		{"deploy/helm/dsv/Chart.yaml", `^version: (.*)`, version.Release},
		{"deploy/helm/dsv/Chart.yaml", `^appVersion: "(.*)"`, version.Release},
		{"internal/node/api/v1/openapi.json", `"info": \{[^}]*"version": "(.*)"`, version.Release},
		{"sdk/python/pyproject.toml", `^version = "(.*)"`, strings.Replace(version.Release, "-dev", ".dev0", 1)},
		{"sdk/node/package.json", `"version": "(\d+\.\d+\.\d+)`, strings.TrimSuffix(version.Release, "-dev")},
		{"CHANGELOG.md", `^## (\S+)`, series},
		{"docs/README.md", `^# DSV (\S+)`, series},
	}
	if released := parts[2] == ""; released {
		places = append(places, place{"SECURITY.md", `^\| (\S+) \| yes`, series})
	}
	for _, c := range places {
		text, err := os.ReadFile(programs.InRoot(c.file))
		if err != nil {
			t.Fatal(err)
		}
		expect(c.file, string(text), c.pattern, c.want)
	}
	for _, program := range []string{"dsvnode", "dsvkeeper", "dsvctl"} {
		said, err := command(t, program, "version")
		if err != nil {
			t.Fatalf("%s version: %v\n%s", program, err, said)
		}
		expect(program+" version", said, `^dsv\w* ([^+\s]+)`, version.Release)
	}
	said, err := exec.CommandContext(t.Context(), programs.InRoot("tools/dist/version.sh")).CombinedOutput()
	if err != nil || strings.TrimSpace(string(said)) != version.Release {
		t.Errorf("packages are named %q (%v), want %s", said, err, version.Release)
	}
}
