package run

import (
	"cmp"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// OpenEditor opens a file in the user's editor, and waits until the editor exits. The editor does not get dsvctl's
// variables, and one that is known to copy text into the user's home is told not to.
func OpenEditor(getenv func(string) string, path string, streams Streams) error {
	editor := editorCommand(withoutTraces(cmp.Or(getenv("VISUAL"), getenv("EDITOR"), defaultEditor)), path)
	editor.Env = withoutDSVVariables(editor.Environ())
	streams.connect(editor)
	return editor.Run()
}

// tracelessOptions keep an editor from saving registers, searches, swap files, backups and undo files. Vim takes them
// after the user's own settings. Nano and Emacs have no switch for each, so they start without those settings.
var tracelessOptions = []struct {
	names   []string
	options string
}{
	{
		[]string{"vi", "view", "vim", "vimx", "rvim", "rview", "gvim", "gview", "mvim", "nvim"},
		`-n -i NONE -c "set viminfo= noswapfile nobackup nowritebackup noundofile"`,
	},
	{[]string{"nano", "rnano"}, "--ignorercfiles"},
	{[]string{"emacs"}, "--quick"},
}

// lookalikes are installed under the name of one of those editors. They keep no history, and refuse its options.
var lookalikes = []string{"busybox", "toybox", "nvi", "nview", "ex", "pico"}

// editorProgram matches a line of the shell up to the end of its program.
var editorProgram = lazy.Regexp(`^\s*(?:(?:env|exec|\w+=\S*)\s+)*("[^"]*"|'[^']*'|\S+)`)

// withoutTraces adds the tracelessOptions to the line that starts an editor. It knows the editor by its own name, or by
// that of the file to which it is a link.
func withoutTraces(line string) string {
	m := editorProgram().FindStringSubmatch(line)
	if m == nil {
		return line
	}
	program := strings.Trim(m[1], `"'`)
	path, _ := exec.LookPath(program) // Without a file, the name alone counts.
	target, _ := filepath.EvalSymlinks(path)
	if slices.Contains(lookalikes, editorName(target)) {
		return line
	}
	for _, name := range []string{editorName(target), editorName(program)} {
		for _, editor := range tracelessOptions {
			if slices.Contains(editor.names, name) {
				return m[0] + " " + editor.options + line[len(m[0]):]
			}
		}
	}
	return line
}

// editorName returns the name of a program without its variant, as in vim.basic, vim.exe or emacs-nox.
func editorName(path string) string {
	name, _, _ := strings.Cut(strings.ToLower(filepath.Base(path)), ".")
	if strings.HasPrefix(name, "emacs-") {
		return "emacs"
	}
	return name
}
