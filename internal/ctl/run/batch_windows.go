package run

import (
	"cmp"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"unicode"
	"unicode/utf8"

	"golang.org/x/sys/windows"

	"github.com/dsvault/dsv/internal/base/disk"
)

// maxBatchLine is the longest line that cmd.exe takes.
const maxBatchLine = 8191

// interpreter returns the path of cmd.exe, which no variable can change.
func interpreter() string {
	dir, _ := windows.GetSystemDirectory()
	return filepath.Join(cmp.Or(dir, `C:\Windows\System32`), "cmd.exe")
}

// interpret makes cmd.exe run a line as it stands: without AutoRun commands, and with no meaning for !.
func interpret(cmd *exec.Cmd, line string) {
	cmd.Path = interpreter()
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /e:on /v:off /s /c "` + line + `"`}
}

// wrapBatchFile prepares a command for a .cmd or .bat file, and leaves others alone. Package exec quotes for programs,
// so cmd.exe would run what follows an & in an argument.
func wrapBatchFile(cmd *exec.Cmd) error {
	path := disk.Abs(cmd.Path) // This drops dots and blanks at the end, as the system will.
	if ext := strings.ToLower(filepath.Ext(path)); ext != ".cmd" && ext != ".bat" {
		return nil
	}
	line := `"` + path + `"`
	for _, arg := range cmd.Args[1:] {
		line += " " + quoteForBatch(arg)
	}
	switch {
	case strings.HasPrefix(disk.Abs("."), `\\`):
		return errors.New("is a batch file, and cmd.exe would run it in another folder than this network share: give the share a drive letter")
	case strings.Contains(line, "%"): // Escaping does not help, since a batch file may expand its arguments again.
		return errors.New("is a batch file, and cmd.exe could put a secret in place of a % in its arguments: " +
			"pass that text in a variable, or start the program behind the batch file")
	case strings.ContainsAny(line, "\r\n"):
		return errors.New("is a batch file, and cmd.exe would cut its arguments off at a line end")
	case utf8.RuneCountInString(line) > maxBatchLine:
		return fmt.Errorf("is a batch file, and cmd.exe takes no more than %d characters of arguments", maxBatchLine)
	}
	interpret(cmd, line)
	return nil
}

// quoteForBatch makes one word, both for cmd.exe and for a program to which the batch file passes it on.
// A quote is doubled, because cmd.exe would take \" for the end of the quoted text.
func quoteForBatch(arg string) string {
	isSpecial := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune(`+-./:@\_`, r)
	}
	if arg != "" && !strings.ContainsFunc(arg, isSpecial) {
		return arg
	}
	var word strings.Builder
	for part := range strings.SplitSeq(arg, `"`) {
		backslashes := part[len(strings.TrimRight(part, `\`)):] // Before a quote, two count as one.
		word.WriteString(`"` + part + backslashes + `"`)
	}
	return word.String()
}
