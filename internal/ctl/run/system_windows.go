package run

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"
)

// CanReplace says whether [Program.Replace] works on this system.
const CanReplace = false

const (
	shellAdvice   = `-- cmd /c "LINE"`
	defaultEditor = "notepad"
	noMemoryDir   = "name a RAM disk with --temp-dir, or any folder if the values may be written to its disk while the program runs"
)

// memoryDir returns "", since no folder is known to be in memory here.
func memoryDir(...string) string { return "" }

// SystemShell returns a command that runs line with cmd.exe.
func SystemShell(ctx context.Context, line string) *exec.Cmd {
	shell := exec.CommandContext(ctx, interpreter())
	interpret(shell, line)
	return shell
}

// asParent returns nil, since it sets up protections only on Linux.
func asParent() *syscall.SysProcAttr { return nil }

// detachedProcAttr returns the attributes of a process that outlasts the console.
func detachedProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS}
}

func editorCommand(editor, path string) *exec.Cmd {
	cmd := SystemShell(context.Background(), editor+` "%DSVCTL_FILE%"`)
	// Otherwise cmd.exe would look for the editor in the current folder first, which may be a cloned repository.
	cmd.Env = append(os.Environ(), "DSVCTL_FILE="+path, "NoDefaultCurrentDirectoryInExePath=1")
	return cmd
}

// openDefaultBrowser opens only pages, because the same call would run a program.
func openDefaultBrowser(url string) {
	isPage := strings.HasPrefix(url, "https://") || strings.HasPrefix(url, "http://") ||
		filepath.IsAbs(url) && filepath.Ext(url) == ".html"
	if name, err := windows.UTF16PtrFromString(url); err == nil && isPage {
		_ = windows.ShellExecute(0, nil, name, nil, nil, windows.SW_SHOWNORMAL)
	}
}

// KeepRunningInBackground does nothing, since a read of the console stops no process.
func KeepRunningInBackground() {}
