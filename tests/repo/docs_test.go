package repo

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dsvault/dsv/tests/kit/programs"
)

// repositoryFiles returns the text of each file of this module whose path satisfies wanted.
// The paths are relative to the root of the repository.
func repositoryFiles(t *testing.T, wanted func(file string) bool) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(programs.InRoot()), ".", func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if isForeign(file) {
				return filepath.SkipDir
			}
			return nil
		}
		if wanted(file) {
			files[file] = readText(t, file)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// isForeign reports whether a folder is hidden, or has test data, another module or build output, which can contain
// copies of the docs.
func isForeign(dir string) bool {
	if dir == "." {
		return false
	}
	name := path.Base(dir)
	hidden := strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_")
	_, err := os.Stat(programs.InRoot(dir, "go.mod"))
	return hidden || name == "testdata" || name == "node_modules" || err == nil || dir == "dist" || dir == "bin"
}

// documents returns everything that a user reads: all Markdown files, and docker-compose.yml for its comments.
func documents(t *testing.T) map[string]string {
	t.Helper()
	return repositoryFiles(t, func(file string) bool {
		return strings.HasSuffix(file, ".md") || file == "docker-compose.yml"
	})
}

// TestDocumentedCommands: every command that the documents show is known to
// its binary, with every flag.
func TestDocumentedCommands(t *testing.T) {
	shown := regexp.MustCompile("(?m)(?:^[^|`\\n]*\\| *|^[#$]? *|`)(?:bin/)?(dsv(?:ctl [a-z]|node [a-z]|keeper -)[^`\\n#|>]*)")
	quoted := regexp.MustCompile(`'[^']*'`) // It may be the command line of another program.
	found := 0
	for file, text := range documents(t) {
		for _, m := range shown.FindAllStringSubmatch(text, -1) {
			found++
			checkKnown(t, file, strings.Fields(quoted.ReplaceAllString(m[1], "TEXT")))
		}
	}
	if found < 8 {
		t.Errorf("only %d commands found: the test looks in the wrong places", found)
	}
}

// TestDocumentedVariables: every DSV_ variable in the documents is read
// somewhere.
func TestDocumentedVariables(t *testing.T) {
	source := readSource(t)
	for file, text := range documents(t) {
		for _, v := range regexp.MustCompile(`\bDSV_[A-Z_]+[A-Z]\b`).FindAllString(text, -1) {
			if !strings.Contains(source, `"`+v+`"`) {
				t.Errorf("%s: nothing reads %s", file, v)
			}
		}
	}
}

// TestDocumentedTargetsAndLinks checks that each `make X` is a target, and that each relative link
// leads to a file, and to a heading of that file if the link has an anchor.
func TestDocumentedTargetsAndLinks(t *testing.T) {
	mk := readText(t, "Makefile")
	docs := documents(t)
	for file, text := range docs {
		for _, m := range makeTarget.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(mk, "\n"+m[1]+":") {
				t.Errorf("%s: the Makefile has no target %s", file, m[1])
			}
		}
		for _, m := range relativeLink.FindAllStringSubmatch(codeBlock.ReplaceAllString(text, ""), -1) {
			target := file
			if m[1] != "" {
				target = path.Join(path.Dir(file), m[1])
			}
			if err := checkTarget(docs, target, m[2]); err != nil {
				t.Errorf("%s: broken link: %v", file, err)
			}
		}
	}
}

var (
	makeTarget   = regexp.MustCompile("(?m)(?:^#? *|`)make ([a-z][a-z0-9-]*)")
	relativeLink = regexp.MustCompile(`\]\(([^)#:]*)(?:#([^)]+))?\)`)
	citedPage    = regexp.MustCompile(`\b(docs/[\w/.-]+\.md)(?:#([\w-]+))?`)
	codeBlock    = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	heading      = regexp.MustCompile(`(?m)^#{1,6} +(.+)$`)
	notInAnchor  = regexp.MustCompile(`\]\([^)]*\)|[^\pL\pN _-]`)
)

// checkTarget returns an error unless the repository has the file, and the file has the anchor.
// An empty anchor asks for the file alone.
func checkTarget(docs map[string]string, file, anchor string) error {
	if _, err := os.Stat(programs.InRoot(file)); err != nil {
		return fmt.Errorf("there is no file %s", file)
	}
	if anchor != "" && !slices.Contains(anchors(docs[file]), anchor) {
		return fmt.Errorf("%s has no heading #%s", file, anchor)
	}
	return nil
}

// knownAnchors maps the text of a page to its anchors. The reference pages are long, and have many links to them.
var knownAnchors sync.Map

// anchors returns the anchor that GitHub gives to each heading of a Markdown page.
func anchors(page string) []string {
	if all, ok := knownAnchors.Load(page); ok {
		return all.([]string)
	}
	var all []string
	seen := map[string]int{}
	for _, m := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		name := notInAnchor.ReplaceAllString(strings.ToLower(strings.TrimSpace(m[1])), "")
		name = strings.ReplaceAll(name, " ", "-")
		if seen[name] == 0 {
			all = append(all, name)
		} else {
			all = append(all, fmt.Sprintf("%s-%d", name, seen[name]))
		}
		seen[name]++
	}
	knownAnchors.Store(page, all)
	return all
}

// TestBrokenLinksAreFound checks that checkTarget accepts exactly the files and headings that exist.
func TestBrokenLinksAreFound(t *testing.T) {
	docs := map[string]string{
		"README.md": "# POST `/v1/ns/{ns}`\n## The [operator's](x.md) keys\n## Steps\n## Steps\n```\n# comment\n```\n",
	}
	for _, anchor := range []string{"", "post-v1nsns", "the-operators-keys", "steps", "steps-1"} {
		if err := checkTarget(docs, "README.md", anchor); err != nil {
			t.Error(err)
		}
	}
	for _, anchor := range []string{"comment", "Steps", "steps-2"} {
		if checkTarget(docs, "README.md", anchor) == nil {
			t.Errorf("the anchor %q was accepted", anchor)
		}
	}
	if checkTarget(docs, "absent.md", "") == nil {
		t.Error("a missing file was accepted")
	}
}

// TestCitedPagesExist checks each page under docs/ that a message, a comment, an alert or the Makefile names.
func TestCitedPagesExist(t *testing.T) {
	sources := repositoryFiles(t, func(file string) bool {
		return strings.HasSuffix(file, ".go") || strings.HasPrefix(file, "deploy/") || file == "Makefile"
	})
	delete(sources, "tests/deploy/install/manual_test.go") // That test makes up a repository with its own pages.
	docs := documents(t)
	found := 0
	for file, text := range sources {
		for _, m := range citedPage.FindAllStringSubmatch(text, -1) {
			found++
			if err := checkTarget(docs, m[1], m[2]); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
	if found < 20 {
		t.Errorf("only %d pages are cited: the test looks in the wrong places", found)
	}
}

// TestCodeMap checks that each file and folder that the code map names exists.
func TestCodeMap(t *testing.T) {
	named := regexp.MustCompile("`([\\w/]*/[\\w.]*)`").FindAllStringSubmatch(documents(t)["docs/design/code-map.md"], -1)
	if len(named) < 50 {
		t.Errorf("only %d paths found", len(named))
	}
	for _, m := range named {
		file := m[1]
		if !path.IsAbs(file) && file != "internal/" {
			file = "internal/" + file
		}
		if _, err := os.Stat(programs.InRoot(file)); err != nil {
			t.Errorf("the code map names %s: %v", m[1], err)
		}
	}
}

// TestPagesAreShort checks that no hand-written page under docs/ has outgrown one topic.
func TestPagesAreShort(t *testing.T) {
	const maxBytes = 14 << 10
	generated := []string{"docs/reference/api.md", "docs/reference/configuration.md", "docs/reference/dsvctl.md"}
	for file, text := range documents(t) {
		handWritten := strings.HasPrefix(file, "docs/") && !slices.Contains(generated, file)
		if handWritten && len(text) >= maxBytes {
			t.Errorf("%s has %d bytes: split it into pages of under %d", file, len(text), maxBytes)
		}
	}
}

// TestDocumentedTests: every test that the documents name exists in the package they name.
func TestDocumentedTests(t *testing.T) {
	found := 0
	for file, text := range documents(t) {
		for _, m := range regexp.MustCompile("`go test -run '?([^` ']+)'? ([.]/[^`]+)`").FindAllStringSubmatch(text, -1) {
			var source strings.Builder
			for _, pkg := range strings.Fields(m[2]) {
				files, err := filepath.Glob(programs.InRoot(pkg, "*_test.go"))
				if err != nil {
					t.Fatal(err)
				}
				for _, f := range files {
					b, err := os.ReadFile(f)
					if err != nil {
						t.Fatal(err)
					}
					source.Write(b)
				}
			}
			for name := range strings.SplitSeq(strings.ReplaceAll(m[1], `\|`, "|"), "|") {
				name, _, _ = strings.Cut(strings.TrimSuffix(name, "$"), "/")
				found++
				if !regexp.MustCompile(`\nfunc (Test\w*)?` + name).MatchString(source.String()) {
					t.Errorf("%s: %s has no test %s", file, m[2], name)
				}
			}
		}
	}
	if found < 50 {
		t.Errorf("only %d tests found: the test looks in the wrong places", found)
	}
}

// TestDocumentedSteps checks that the functions named beside the steps of the models exist.
// Whoever renames one is reminded to check that the model still matches the code.
func TestDocumentedSteps(t *testing.T) {
	function := regexp.MustCompile("`([a-z][a-z0-9]*)\\.(\\w+)`")
	named := function.FindAllStringSubmatch(documents(t)["tests/faults/model/README.md"], -1)
	named = slices.DeleteFunc(named, func(m []string) bool { return m[2] == "pml" || m[2] == "sh" })
	if len(named) < 20 {
		t.Errorf("only %d functions found", len(named))
	}
	for _, m := range named {
		var files []string
		for _, parent := range []string{"internal", "internal/*", "client"} {
			found, _ := filepath.Glob(programs.InRoot(parent, m[1], "*.go"))
			files = append(files, found...)
		}
		is := regexp.MustCompile(`\nfunc (\(\w+ \*?\w+\) )?` + m[2] + `\(`)
		if !slices.ContainsFunc(files, func(f string) bool { b, _ := os.ReadFile(f); return is.Match(b) }) {
			t.Errorf("tests/faults/model/README.md: there is no %s.%s", m[1], m[2])
		}
	}
}

// readSource returns all Go code of the module, including tests, except for this file.
func readSource(t *testing.T) string {
	t.Helper()
	sources := repositoryFiles(t, func(file string) bool {
		return strings.HasSuffix(file, ".go") && file != "tests/repo/docs_test.go"
	})
	return strings.Join(slices.Collect(maps.Values(sources)), "")
}

var (
	usageLine = regexp.MustCompile(`(?m)^Usage:\n\s+(.+)$`)
	word      = regexp.MustCompile(`^[a-z][a-z-]*$`)
)

// checkKnown holds a command line, as someone shows or uses it, to what the
// command itself says under --help.
func checkKnown(t *testing.T, who string, line []string) {
	t.Helper()
	for _, fault := range unknown(t, line) {
		t.Errorf("%s: %q: %s", who, strings.Join(line, " "), fault)
	}
}

// unknown is what of a command line its binary does not know: the command, or
// flags.
func unknown(t *testing.T, line []string) (faults []string) {
	t.Helper()
	if program := slices.Index(line, "--"); program > 0 { // `dsvctl run` starts it
		line = line[:program]
	}
	var words []string
	for _, a := range line[1:] {
		if !word.MatchString(a) {
			break
		}
		words = append(words, a)
	}
	help, err := helpOf(t, line[0], words)
	m := usageLine.FindStringSubmatch(help)
	if err != nil || m == nil {
		return []string{"says " + help}
	}
	known := strings.Fields(m[1])
	n := 0 // words that are the command's name
	for n < len(known) && n < len(line) && known[n] == line[n] {
		n++
	}
	group := strings.Contains(help, "\nAvailable Commands:")
	if n < 2 && len(words) > 0 || group && len(words) >= n {
		return []string{"there is no such command"}
	}
	for _, a := range line {
		flag, _, _ := strings.Cut(a, "=")
		as := regexp.QuoteMeta(flag) + `, --`
		if strings.HasPrefix(flag, "--") {
			as = `(-\w, )?` + regexp.QuoteMeta(flag) + `\b`
		}
		if len(flag) > 1 && flag[0] == '-' && !regexp.MustCompile(`(?m)^\s+`+as).MatchString(help) {
			faults = append(faults, "it has no flag "+flag)
		}
	}
	return faults
}

// helpTexts maps a command to its help. The docs show most commands many times, and each lookup starts a process.
var helpTexts sync.Map

// helpOf returns what a program prints for a command under --help.
func helpOf(t *testing.T, program string, words []string) (string, error) {
	t.Helper()
	key := program + " " + strings.Join(words, " ")
	if help, ok := helpTexts.Load(key); ok {
		return help.(string), nil
	}
	help, err := command(t, program, append(slices.Clone(words), "--help")...)
	if err == nil {
		helpTexts.Store(key, help)
	}
	return help, err
}

// TestUnknownCanFail: what is wrong is found.
func TestUnknownCanFail(t *testing.T) {
	for _, line := range []string{"dsvnode serv --config x", "dsvnode serve --confg x", "dsvctl secret made -n a", "dsvctl secret get -q"} {
		if len(unknown(t, strings.Fields(line))) != 1 {
			t.Errorf("%q passes", line)
		}
	}
}
