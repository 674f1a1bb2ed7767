package repo

import (
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/tests/kit/programs"
)

// ecosystems has Dependabot's name for each kind of manifest.
var ecosystems = map[string]string{
	"go.mod":             "gomod",
	"pom.xml":            "maven",
	"Dockerfile":         "docker",
	"docker-compose.yml": "docker-compose",
	"package.json":       "npm",
	"requirements.txt":   "pip",
	"pyproject.toml":     "pip",
}

func TestEveryManifestGetsUpdates(t *testing.T) {
	var config struct {
		Updates []struct {
			Ecosystem   string `yaml:"package-ecosystem"`
			Directories []string
		}
	}
	if err := yaml.Unmarshal([]byte(readText(t, ".github/dependabot.yml")), &config); err != nil {
		t.Fatal(err)
	}
	var covered []string
	for _, update := range config.Updates {
		for _, dir := range update.Directories {
			covered = append(covered, update.Ecosystem+" "+dir)
		}
	}

	files, err := exec.Command("git", "-C", programs.InRoot(), "ls-files").Output()
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"github-actions /"}
	for file := range strings.FieldsSeq(string(files)) {
		if ecosystem, isManifest := ecosystems[path.Base(file)]; isManifest {
			want = append(want, ecosystem+" "+path.Dir("/"+file))
		}
	}
	slices.Sort(covered)
	slices.Sort(want)
	if !slices.Equal(covered, slices.Compact(want)) {
		t.Errorf(".github/dependabot.yml covers\n%q\nand the repository has\n%q", covered, want)
	}
}

// An update request changes one file. This test names the others that repeat its version.
func TestRepeatedVersionsAgree(t *testing.T) {
	for _, c := range []struct {
		source, pattern string
		repeated        map[string]string
	}{
		{"Dockerfile", `golang:(\S+)`, map[string]string{
			".github/workflows/ci.yml":              `golang:([\d.]+)`,
			".github/workflows/release.yml":         `golang:([\d.]+)`,
			".github/workflows/vulnerabilities.yml": `go-version: "(.*)"`,
		}},
		{"go.mod", `badger/v4 (\S+)`, map[string]string{
			"SECURITY.md":           `Badger (v\S+)`,
			"third_party/README.md": `compared with (v[\d.]+)`,
		}},
		{"tests/kit/kafka/pom.xml", `kafka_2.13</artifactId>\s*<version>(.*)<`, map[string]string{
			"docs/reference/support.md": `Apache Kafka (\d\S*)`,
		}},
	} {
		want := versionIn(t, c.source, c.pattern)
		for file, pattern := range c.repeated {
			if got := versionIn(t, file, pattern); got != want {
				t.Errorf("%s names %s, and must follow %s to %s", file, got, c.source, want)
			}
		}
	}
}

func versionIn(t *testing.T, file, pattern string) string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(readText(t, file))
	if match == nil {
		t.Fatalf("nothing in %s matches %s", file, pattern)
	}
	return match[1]
}
