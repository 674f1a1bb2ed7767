package install

import (
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestManualHasWhatItsPagesLinkTo(t *testing.T) {
	dir := copyOf(t, "tools/dist/manual.sh")
	for name, text := range map[string]string{
		"README.md":           "[a](docs/a/page.md#top), [web](https://example.com/), [here](#here), `f[i](x)`\n",
		"docs/a/page.md":      "[tests](../../tests/README.md)\n```go\nf[i](x)\n```\n[units]: ../../units/\n",
		"tests/README.md":     "[code](sim/sim.go) and [back](../README.md)\n",
		"tests/sim/sim.go":    "package sim\n",
		"tests/sim/other.go":  "package sim\n",
		"units/dsv.service":   "[Unit]\n",
		"docs/not-linked.txt": "text\n",
	} {
		write(t, filepath.Join(dir, name), text)
	}
	sh := shell{t: t, dir: dir}
	sh.run("git", "init", "-q")
	sh.run("git", "add", ".")
	write(t, filepath.Join(dir, "docs/untracked.token"), "private\n")

	out := t.TempDir()
	sh.run("tools/dist/manual.sh", out)
	got := slices.Sorted(maps.Keys(filesIn(t, out)))
	want := []string{
		"README.md", "docs/a/page.md", "docs/not-linked.txt", "tests/README.md", "tests/sim/sim.go", "units/dsv.service",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the manual has %q, want %q", got, want)
	}

	write(t, filepath.Join(dir, "tests/README.md"), "[gone](gone.md)\n")
	sh.fails("tests/README.md links to gone.md", "tools/dist/manual.sh", t.TempDir())
}

var (
	markdownCode = regexp.MustCompile("(?s)```.*?```|`[^`\n]*`")
	markdownLink = regexp.MustCompile(`\]\(([^)#\s]+)`)
)

// checkManual checks that a folder has the whole manual, and that no relative link in it is dead or leaves it.
func checkManual(t *testing.T, dir string) {
	t.Helper()
	files := filesIn(t, dir)
	pages := strings.Fields(shell{t: t, dir: checkout(t)}.run("git", "ls-files", "docs"))
	for _, name := range append(pages, "README.md", "CHANGELOG.md", "SECURITY.md", "CONTRIBUTING.md") {
		if files[name] == "" {
			t.Errorf("%s is missing", name)
		}
	}

	links := 0
	for name, text := range files {
		if path.Ext(name) != ".md" {
			continue
		}
		if strings.HasPrefix(name, "licenses/") { // These are the texts of others.
			continue
		}
		for _, link := range markdownLink.FindAllStringSubmatch(markdownCode.ReplaceAllString(text, ""), -1) {
			if strings.Contains(link[1], ":") {
				continue
			}
			links++
			target := path.Join(path.Dir(name), link[1])
			_, err := os.Stat(filepath.Join(dir, target))
			if err != nil || !filepath.IsLocal(target) {
				t.Errorf("%s links to %s, which is not there", name, link[1])
			}
		}
	}
	if links == 0 {
		t.Error("found no link to check")
	}
	t.Logf("%d relative links in %s", links, dir)
}
