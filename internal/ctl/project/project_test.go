package project

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func readText(t *testing.T, text string) (File, error) {
	path := filepath.Join(t.TempDir(), FileName)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Read(path)
}

func TestEnvironmentsKeepTheirOrder(t *testing.T) {
	f, err := readText(t, "environments: {test: {namespaces: [a, b]}, 2: {namespaces: [c], context: x}, 'null': {namespaces: [d]}}")
	if err != nil {
		t.Fatal(err)
	}
	if usual, _ := f.Environment(""); usual.Name != "test" || usual.Own() != "b" {
		t.Errorf("the default is %+v", usual)
	}
	if err := f.Write(t.Context()); err != nil {
		t.Fatal(err)
	}
	if again, err := Read(f.Path); err != nil || !reflect.DeepEqual(again, f) {
		t.Errorf("%+v is read back as %+v, %v", f, again, err)
	}
}

func TestFaultyEnvironmentsAreRefused(t *testing.T) {
	for block, want := range map[string]string{
		"[dev]":                                  "must be a block of keys",
		"{dev: }":                                "dev has no namespaces",
		"{dev: [a]}":                             "environments.dev: must be a block of keys",
		"{dev: {namespaces: [a], addr: b}}":      "environments.dev.addr: is not a known key",
		"{dev: {namespaces: ['a b']}}":           "in the environment dev",
		"{dev: {namespaces: [a], context: '-'}}": "not a valid context",
		"{dev: {namespaces: [a], personal_file: ../b}}":      "inside the project",
		"{'a:': {namespaces: [a]}}":                          "not a valid environment name",
		"{a: {namespaces: [a]}, a: {namespaces: [b]}}":       "is given twice",
		"{a: {namespaces: [a]}, <<: {b: {namespaces: [b]}}}": "spell out each name",
	} {
		if _, err := readText(t, "environments: "+block); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives %v, want %q", block, err, want)
		}
	}
}

func TestProjectsOfEarlierReleasesStayAccepted(t *testing.T) {
	const entry = `{"file":"/p/.dsv.yaml","context":"dev","namespaces":["a","b"],"env_file":".env.dsv"}`
	f, err := readText(t, "context: dev\nnamespaces: [a, b]\nenv_file: .env.dsv\n")
	f.Path = "/p/.dsv.yaml"
	if got := string(encodeTrustEntry(f)); err != nil || got != entry {
		t.Errorf("the entry is %s, %v", got, err)
	}
}

func TestWriteKeepsCommentsAndOrder(t *testing.T) {
	const before = `# Ask the platform team.

env_file: .env.dsv # the template
# The first is the default.
environments:
  # for laptops
  dev:
    namespaces:
      - shop/base # shared
      - shop/old # to be renamed
    context: dev
context: main
# The end.
`
	for _, text := range []string{before, "\ufeff" + strings.ReplaceAll(before, "\n", "\r\n")} {
		f, err := readText(t, text)
		if err != nil {
			t.Fatal(err)
		}
		f.Environments[0].Namespaces[1] = "shop/dev"
		f.Environments = append(Environments{{Name: "test", Namespaces: []string{"shop/test"}}}, f.Environments...)
		if err := f.Write(t.Context()); err != nil {
			t.Fatal(err)
		}
		if again, err := Read(f.Path); err != nil || !reflect.DeepEqual(again, f) {
			t.Errorf("%+v is read back as %+v, %v", f, again, err)
		}
		written, _ := os.ReadFile(f.Path)
		rest := string(written)
		for _, part := range []string{
			"# Ask the platform team.", "env_file: .env.dsv # the template", "# The first is the default.", "test:",
			"# for laptops", "- shop/base # shared", "context: dev", "context: main", "# The end.",
		} {
			var found bool
			if _, rest, found = strings.Cut(rest, part); !found {
				t.Fatalf("%q is missing or out of order in:\n%s", part, written)
			}
		}
		if !strings.Contains(string(written), "# to be renamed") {
			t.Errorf("the comment of a removed layer is lost:\n%s", written)
		}
	}
}
