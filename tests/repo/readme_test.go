package repo

import (
	"bufio"
	"bytes"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/need"
	"github.com/dsvault/dsv/tests/kit/programs"
)

var clientVariable = regexp.MustCompile(`^DSV_(ADDR|CA|CONTEXT|NAMESPACE|TOKEN|ADMIN_TOKEN|GATEWAY_TOKEN|FINGERPRINT|JWT)(_FILE|_PEM)?$`)

var givenPrograms = flag.String("programs", "", "type the pages with dsvnode and dsvctl from this folder, and build none")

// programsDir returns the folder with the programs that the pages are typed with.
func programsDir() (string, error) {
	if *givenPrograms != "" {
		return *givenPrograms, nil
	}
	return programs.Dir()
}

// startDevCluster runs `dsvnode dev` until the test ends, and returns the export lines that it prints.
func startDevCluster(t *testing.T, flags ...string) string {
	t.Helper()
	bin, err := programsDir()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv("XDG_CONFIG_HOME", dir)
	t.Setenv("XDG_STATE_HOME", dir)
	for _, variable := range os.Environ() { // Those of the developer's shell would go before the context.
		if name, _, _ := strings.Cut(variable, "="); clientVariable.MatchString(name) {
			t.Setenv(name, "")
		}
	}
	cmd := exec.Command("dsvnode", "dev", "--dir", filepath.Join(dir, "dev"), "--port", "0")
	cmd.Args = append(cmd.Args, flags...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			t.Errorf("dsvnode dev: %v\n%s", err, &stderr)
		}
	})
	return untilLine(t, bufio.NewScanner(stdout), "# dsvctl status", &stderr)
}

var exampleBlock = regexp.MustCompile("(?s)```([a-z]+)\n(.*?)```")

// pageText returns the text of a page. With "FILE#HEADING" as the page, it begins at that heading.
func pageText(t *testing.T, page string) string {
	t.Helper()
	file, section, hasSection := strings.Cut(page, "#")
	text, err := os.ReadFile(programs.InRoot(file))
	if err != nil {
		t.Fatal(err)
	}
	if hasSection {
		_, text, _ = bytes.Cut(text, []byte("# "+section+"\n"))
	}
	return string(text)
}

// examples returns the code blocks of a page that are marked with a language, joined in their order.
func examples(t *testing.T, page, language string) string {
	t.Helper()
	var code strings.Builder
	for _, m := range exampleBlock.FindAllStringSubmatch(pageText(t, page), -1) {
		if m[1] == language {
			code.WriteString(m[2])
		}
	}
	if code.Len() == 0 {
		t.Fatalf("%s has no example in %s", page, language)
	}
	return code.String()
}

// typeScript runs a script in an empty directory after the exports, and returns all its output.
// The script stops, and the test fails, at the first command that fails.
func typeScript(t *testing.T, exports, script string, args ...string) string {
	t.Helper()
	sh := exec.CommandContext(t.Context(), "sh", append([]string{"-ec", exports + "\n" + script, "sh"}, args...)...)
	sh.Dir = t.TempDir()
	output, err := sh.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return string(output)
}

// typePage types the sh and console blocks of a page into one shell.
// It checks that they print what the console blocks show, and each of the texts.
func typePage(t *testing.T, exports, page string, texts ...string) string {
	t.Helper()
	output := typeCommands(t, exports, pageCommands(pageText(t, page)))
	for _, want := range texts {
		if !strings.Contains(output, want) {
			t.Errorf("the commands did not print %q:\n%s", want, output)
		}
	}
	return output
}

const httpGuide = "docs/guide/http.md"

// runProgram saves a page's example as a file, and checks what the command prints. The command gets the file as $1.
func runProgram(t *testing.T, exports, page, language, name, command, want string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(examples(t, page, language)), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := typeScript(t, exports, command, file); got != want {
		t.Errorf("the program printed %q, want %q", got, want)
	}
}

// statusOnceHealthy stands for `dsvctl status`, because on a busy machine a node can be behind for a moment.
const statusOnceHealthy = `for try in $(seq 120); do status=$(dsvctl status 2>&1) && break; sleep 1; done; echo "$status"`

// TestReadme types the README and then the tutorial, as a newcomer would. Only curl gets the exports.
func TestReadme(t *testing.T) {
	exports := startDevCluster(t)
	t.Run("readme", func(t *testing.T) {
		need.Program(t, "curl")
		commands := pageCommands(pageText(t, "README.md"))
		for i, c := range commands {
			switch {
			case strings.Contains(c.text, "curl "):
				commands[i].text = "(\n" + exports + "\n" + c.text + "\n)"
			case c.text == "dsvctl status":
				commands[i].text = statusOnceHealthy
			}
		}
		typeCommands(t, "", commands)
	})
	t.Run("tutorial", func(t *testing.T) { typePage(t, "", "docs/tutorial.md") })
}

// TestGuide types the guides to everyday tasks. They share one cluster, as they do for a reader.
// Only a guide that asks for the exports gets them.
func TestGuide(t *testing.T) {
	long.Slow(t)
	const guide = "docs/guide/"
	exports := startDevCluster(t)

	for _, name := range []string{"secrets", "environments", "import-export"} {
		t.Run(name, func(t *testing.T) { typePage(t, "", guide+name+".md") })
	}
	for _, name := range []string{"env-files", "running-programs"} {
		t.Run(name, func(t *testing.T) {
			if runtime.GOOS != "linux" {
				t.Skip("env edit and secret files need a directory in memory")
			}
			typePage(t, "", guide+name+".md")
		})
	}
	t.Run("undo", func(t *testing.T) {
		// The reader copies the time from the newest entry of the history.
		const copied = `--at "$(dsvctl secret history blog/prod: | awk 'NR == 2 { print $NF }')" --yes`
		page := regexp.MustCompile(`--at \S+Z --yes`).ReplaceAllLiteralString(pageText(t, guide+"undo.md"), copied)
		typeCommands(t, "", pageCommands(page))
	})
	t.Run("http", func(t *testing.T) {
		need.Program(t, "curl")
		typePage(t, exports, httpGuide)
	})
	t.Run("go-client", func(t *testing.T) {
		root, err := programs.Root()
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv("MODULE_ROOT", root)
		runProgram(t, exports, httpGuide, "go", "main.go", `go run -C "$MODULE_ROOT" "$1"`, "hunter2\n")
	})
}
