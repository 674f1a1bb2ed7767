package tests

import (
	"bufio"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// newcomer starts the cluster that the README begins with. It returns the blocks of code of a page by their
// language, and what runs a program in a folder of its own.
func newcomer(t *testing.T, page string) (blocks map[string]string, run func(name string, args ...string) string) {
	bin, err := built()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	blocks = map[string]string{}
	for _, m := range regexp.MustCompile("(?s)```([a-z]+)\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
		blocks[m[1]] += m[2]
	}
	dir := t.TempDir()
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv("XDG_CONFIG_HOME", dir)
	cmd := exec.Command("dsvnode", "dev", "--dir", filepath.Join(dir, "dev"), "--port", "0")
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			t.Errorf("dsvnode dev: %v\n%s", err, &said)
		}
	})
	exports := untilLine(t, bufio.NewScanner(out), "# dsvctl status", &said)

	return blocks, func(name string, args ...string) string {
		t.Helper()
		sh := exec.CommandContext(t.Context(), "sh", append([]string{"-ec", exports + "\n" + `"$@"`, "sh", name}, args...)...)
		sh.Dir = dir
		got, err := sh.CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v\n%s", name, err, got)
		}
		return string(got)
	}
}

// TestGuide types the day's work of docs/GUIDE.md.
func TestGuide(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("env edit needs a folder in memory")
	}
	blocks, run := newcomer(t, "../docs/GUIDE.md")
	got := run("sh", "-ec", blocks["sh"])
	for _, want := range []string{"shop/staging:STRIPE_KEY", "postgres://shop:hunter2@db/shop on 8080", "changed  STRIPE_KEY", "updated shop/staging:STRIPE_KEY",
		"deleted by token:", "version 4\nsk_test_2", "exporting 5 secrets"} {
		if !strings.Contains(got, want) {
			t.Errorf("the commands did not print %q:\n%s", want, got)
		}
	}
}

// TestReadme types what the README tells a newcomer: all commands in one shell, then the programs.
func TestReadme(t *testing.T) {
	blocks, run := newcomer(t, "../README.md")
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("without curl the README cannot be typed")
	}
	got := run("sh", "-ec", blocks["sh"])
	for _, want := range []string{"DB_PASSWORD=secret(DB_PASSWORD)\n", "demo has hunter2\n", "betterhunter2"} {
		if !strings.Contains(got, want) {
			t.Errorf("the commands did not print %q:\n%s", want, got)
		}
	}
	if !strings.HasSuffix(got, "better") {
		t.Errorf("curl did not print the value:\n%s", got)
	}
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(program, []byte(blocks["go"]), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := run("go", "run", "-C", root, program); got != "better\n" {
		t.Errorf("the Go program printed %q", got)
	}
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("without python3 the last example is not tried")
	}
	if got := run("python3", "-c", blocks["python"]); got != "better\n" {
		t.Errorf("the Python program printed %q", got)
	}
}
