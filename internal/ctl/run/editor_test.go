//go:build unix

package run

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/need"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestEachEditorGetsItsOwnOptions(t *testing.T) {
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	for link, program := range map[string]string{"editor": "vim.basic", "vi": "busybox", "pico": "nano", "emacs": "emacs-nox", "nvim": "snap"} {
		must(t, os.WriteFile(filepath.Join(bin, program), nil, 0o700))
		must(t, os.Symlink(program, filepath.Join(bin, link)))
	}
	vim := tracelessOptions[0].options
	for line, want := range map[string]string{
		"editor":                "editor " + vim,
		"nvim --":               "nvim " + vim + " --",
		"env TERM=vt100 view":   "env TERM=vt100 view " + vim,
		`"/my apps/gvim" -f`:    `"/my apps/gvim" ` + vim + " -f",
		"pico":                  "pico --ignorercfiles",
		"emacs -nw":             "emacs --quick -nw",
		"vi":                    "vi",
		"emacsclient -t":        "emacsclient -t",
		"code --wait --goto vi": "code --wait --goto vi",
	} {
		if got := withoutTraces(line); got != want {
			t.Errorf("%s becomes %s, want %s", line, got, want)
		}
	}
}

func TestVimLeavesNoValueAtHome(t *testing.T) {
	need.Program(t, "vim")
	home := t.TempDir()
	t.Setenv("HOME", home)
	settings := "set nocompatible viminfofile=~/info backup undofile backupskip= backupdir=~ undodir=~ directory=~\n"
	must(t, os.WriteFile(filepath.Join(home, ".vimrc"), []byte(settings), 0o600))
	file := filepath.Join(t.TempDir(), "secrets.env")
	must(t, os.WriteFile(file, []byte("KEY=old-value\n"), 0o600))

	typing := func(string) string {
		return `vim --not-a-term -c 'call feedkeys("/old-value\rCnew-value\e:wq\r", "t")'`
	}
	keyboard, keys, err := os.Pipe()
	must(t, err)
	defer keyboard.Close()
	defer keys.Close()
	must(t, OpenEditor(typing, file, Streams{In: keyboard, Out: io.Discard, Err: io.Discard}))

	if text, _ := os.ReadFile(file); string(text) != "KEY=new-value\n" {
		t.Fatalf("the file has %q", text)
	}
	must(t, fs.WalkDir(os.DirFS(home), ".", func(name string, _ fs.DirEntry, err error) error {
		if text, _ := os.ReadFile(filepath.Join(home, name)); strings.Contains(string(text), "-value") {
			t.Errorf("%s has a value", name)
		}
		return err
	}))
}
