package install

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/long"
)

const vaultModule = "github.com/hashicorp/vault"

// goList prints a template for each package that the programs link.
func goList(t *testing.T, format string) []string {
	t.Helper()
	return strings.Fields(shell{t: t, dir: checkout(t)}.run("go", "list", "-deps", "-f", format, "./cmd/..."))
}

// The rest of the module is under BUSL-1.1, and has the vulnerabilities that SECURITY.md rules out.
func TestOnlyShamirOfVaultIsLinked(t *testing.T) {
	linked := slices.DeleteFunc(goList(t, "{{.ImportPath}}"), func(pkg string) bool {
		return !strings.HasPrefix(pkg+"/", vaultModule+"/")
	})
	if !slices.Equal(linked, []string{vaultModule + "/shamir"}) {
		t.Errorf("the programs link %q of %s, want only shamir", linked, vaultModule)
	}
}

// mplTitle begins the text of MPL-2.0. Other licences may mention that name, but not on a line of its own.
var mplTitle = regexp.MustCompile(`(?im)^\s*Mozilla Public License,? version 2\.0\s*$`)

// shortName is a library's path as the README writes it.
func shortName(path string) string {
	return strings.TrimPrefix(strings.TrimPrefix(path, "github.com/"), "hashicorp/")
}

func TestReadmeNamesTheLibrariesUnderMPL(t *testing.T) {
	long.Only(t)
	docs := t.TempDir()
	shell{t: t, dir: checkout(t)}.run("tools/dist/notices.sh", docs)
	checkNotices(t, docs, goList(t, "{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}{{end}}{{end}}"))

	var linked []string
	for name, text := range filesIn(t, filepath.Join(docs, "licenses")) {
		// A list of third parties quotes the licences of other modules. Those that are linked have their own folders.
		if mplTitle.MatchString(text) && !strings.Contains(name, "3RD-PARTY") {
			linked = append(linked, shortName(filepath.Dir(name)))
		}
	}
	slices.Sort(linked)

	// The README names them in the sentence that says MPL-2.0.
	_, section, _ := strings.Cut(read(t, filepath.Join(checkout(t), "README.md")), "\n## Licence\n")
	var named []string
	for _, sentence := range regexp.MustCompile(`\.\s`).Split(section, -1) {
		if !strings.Contains(sentence, "MPL-2.0") {
			continue
		}
		for _, code := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(sentence, -1) {
			named = append(named, shortName(code[1]))
		}
	}
	slices.Sort(named)

	if len(linked) == 0 || !slices.Equal(named, linked) {
		t.Errorf("the README names %q under MPL-2.0, and the programs link %q", named, linked)
	}
}

func TestAModuleWithoutALicenceStopsTheRelease(t *testing.T) {
	dir := copyOf(t, slices.Concat(patchFiles, []string{"tools/dist/notices.sh"})...)
	const requirement = "\nrequire example.com/bare v0.0.0\nreplace example.com/bare => ./bare\n"
	write(t, filepath.Join(dir, "go.mod"), read(t, filepath.Join(dir, "go.mod"))+requirement)
	write(t, filepath.Join(dir, "bare/go.mod"), "module example.com/bare\n")
	write(t, filepath.Join(dir, "bare/bare.go"), "package bare\n")
	write(t, filepath.Join(dir, "bare/NOTICE"), "A notice is no licence.\n")
	write(t, filepath.Join(dir, "cmd/dsvnode/main.go"), "package main\n\nimport _ \"example.com/bare\"\n")
	shell{t: t, dir: dir}.fails("no licence for the package example.com/bare", "tools/dist/notices.sh", t.TempDir())
}

// checkNotices checks that a folder has what must accompany programs that link modules, each given as path@version.
func checkNotices(t *testing.T, docs string, modules []string) {
	t.Helper()
	for _, name := range []string{"LICENSE", "SECURITY.md", vexFile} {
		if read(t, filepath.Join(docs, name)) != read(t, filepath.Join(checkout(t), name)) {
			t.Errorf("%s differs from the file in the repository", name)
		}
	}
	files := filesIn(t, filepath.Join(docs, "licenses"))
	index := files["INDEX.txt"]
	for _, linked := range slices.Compact(slices.Sorted(slices.Values(modules))) {
		path, version, _ := strings.Cut(linked, "@")
		entry := regexp.QuoteMeta("\n"+path+" "+version+"\n  source: ") + `\S+\n  text: +(\S+)`
		found := regexp.MustCompile(entry).FindStringSubmatch(index)
		if found == nil || files[found[1]] == "" {
			t.Errorf("the index has no source and text for %s", linked)
		}
	}
	for name, want := range map[string]string{
		"go/LICENSE":                    "The Go Authors",
		"badger.patch":                  "BadBlocks",
		badgerModule + "/LICENSE":       "Apache License",
		vaultModule + "/shamir/LICENSE": "Mozilla Public License",

		"github.com/prometheus/client_golang/NOTICE": "The Prometheus Authors",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("licenses/%s is missing, or lacks %q", name, want)
		}
	}
	for name, text := range files {
		if strings.Contains(text, "Business Source License") {
			t.Errorf("licenses/%s is the BUSL, which must cover nothing that is linked", name)
		}
	}
}

// filesIn returns the text of each file below a folder, by its relative path.
func filesIn(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[name] = read(t, filepath.Join(dir, name))
		}
		return err
	}))
	return files
}
