package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/programs"
)

// readPage returns the text of a page, or for "FILE#HEADING" that of one section.
func readPage(t *testing.T, page string) string {
	file, heading, hasHeading := strings.Cut(page, "#")
	text, err := os.ReadFile(programs.InRoot("docs", file))
	check(t, err)
	if !hasHeading {
		return string(text)
	}
	_, section, _ := strings.Cut(string(text), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	return section
}

// examples returns a page's blocks of code in one language.
func examples(t *testing.T, page, language string) (blocks []string) {
	for _, match := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(readPage(t, page), -1) {
		blocks = append(blocks, match[1])
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no example in %s", page, language)
	}
	return blocks
}

// runGuide runs the guide's examples. Each must print the password that the first has stored.
func runGuide(t *testing.T, s site) {
	const page = "reference/vault-clients.md"
	dir := t.TempDir()
	program := filepath.Join(dir, "example")
	build := exec.Command("go", "build", "-C", "goapi", "-o", program, writeFile(t, dir, "main.go", examples(t, page, "go")[0]))
	build.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("DSV_TEST_PLAIN_GOFLAGS"))
	output(t, build)

	var commands [][]string
	for _, script := range examples(t, page+"#The command line", "sh") {
		commands = append(commands, []string{"sh", "-ec", script})
	}
	commands = append(commands,
		[]string{"python3", "-c", examples(t, page, "python")[0]},
		[]string{"node", "-e", examples(t, page, "js")[0]},
		[]string{program},
	)
	for _, args := range commands {
		cmd := s.command(t, args[0], args[1:]...)
		cmd.Env = append(cmd.Env, "DSV_ADDR="+s.addr, "DSV_CA="+s.caFile, "DSV_TOKEN="+s.token,
			"PATH="+s.cluster.Program("")+":"+os.Getenv("PATH"))
		if printed := output(t, cmd); !strings.Contains(printed, "hunter2") {
			t.Errorf("%s printed:\n%s", args, printed)
		}
	}
}
