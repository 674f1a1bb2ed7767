package install

import (
	"bufio"
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// checkBadger checks what dsvnode version says of Badger: "patched" or "unpatched".
func checkBadger(t *testing.T, bin, want string) {
	t.Helper()
	said := shell{t: t, dir: bin}.run(filepath.Join(bin, "dsvnode"), "version")
	t.Log(said)
	words := regexp.MustCompile(`\b(un)?patched\b`).FindAllString(said, -1)
	if !slices.Equal(words, []string{want}) {
		t.Errorf("dsvnode version printed %q, want it to say %s", said, want)
	}
}

// typeReadme starts dsvnode dev from the folder bin, and types the commands of a README in an empty folder.
// It stops before the section on HTTP, which needs curl and another terminal.
func typeReadme(t *testing.T, bin, readme string) {
	t.Helper()
	home := t.TempDir()
	sh := shell{t, t.TempDir(), []string{
		"PATH=" + bin + string(os.PathListSeparator) + os.Getenv("PATH"),
		"HOME=" + home,
		"XDG_CONFIG_HOME=" + home,
		"XDG_STATE_HOME=" + home,
		// Variables of the developer's shell would go before the context.
		"DSV_ADDR=", "DSV_CONTEXT=", "DSV_NAMESPACE=", "DSV_CA=", "DSV_CA_PEM=", "DSV_TOKEN=", "DSV_TOKEN_FILE=",
	}}
	startCluster(sh, bin, filepath.Join(home, "dev"))
	var script string
	steps, _, _ := strings.Cut(read(t, readme), "\n## Read a secret over HTTP\n")
	for line := range strings.Lines(steps) {
		if command, typed := strings.CutPrefix(line, "$ "); typed {
			script += command
		}
	}

	got := sh.run("sh", "-ec", script)
	for _, want := range []string{"API_KEY=secret(API_KEY)\n", "\nhunter2 sk_test_1"} {
		if !strings.Contains(got, want) {
			t.Errorf("the commands of the README did not print %q:\n%s", want, got)
		}
	}
}

// startCluster runs dsvnode dev until the test ends, and returns the lines that it prints for a second terminal.
func startCluster(sh shell, bin, dir string) string {
	t := sh.t
	t.Helper()
	var stderr bytes.Buffer
	cmd := sh.command(filepath.Join(bin, "dsvnode"), "dev", "--dir", dir, "--port", "0")
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // If the process has ended already, Wait tells how.
		if err := cmd.Wait(); err != nil {
			t.Errorf("dsvnode dev: %v\n%s", err, &stderr)
		}
	})

	var exports strings.Builder
	lines := bufio.NewScanner(stdout)
	for lines.Scan() {
		exports.WriteString(lines.Text() + "\n")
		if strings.HasPrefix(lines.Text(), "# dsvctl status") {
			return exports.String()
		}
	}
	t.Fatalf("dsvnode dev ended before it was ready:\n%s", &exports)
	return ""
}
