//go:build unix

package run

import (
	"cmp"
	"context"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// CanReplace says whether [Program.Replace] works on this system.
const CanReplace = true

const (
	shellAdvice   = "-- sh -c 'LINE'"
	defaultEditor = "vi"
	noMemoryDir   = "make a RAM disk, and name it with --temp-dir"
)

// foldName returns the canonical spelling of a variable's name. Names are case-sensitive here.
func foldName(name string) string { return name }

// systemFaults finds none, since a variable takes any bytes here.
func systemFaults([]dotenv.Variable) []dsv.Fault { return nil }

// wrapBatchFile does nothing, since the kernel starts scripts here.
func wrapBatchFile(*exec.Cmd) error { return nil }

// SystemShell returns a command that runs line with sh.
func SystemShell(ctx context.Context, line string) *exec.Cmd {
	shell := exec.CommandContext(ctx, "sh", "-c", line)
	if shell.Err != nil { // A service may have no PATH.
		return exec.CommandContext(ctx, "/bin/sh", "-c", line)
	}
	return shell
}

// WithDescendants runs a command that has a context.
// When the context is done, it kills the command and all its descendants.
func WithDescendants(cmd *exec.Cmd) error {
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	cmd.SysProcAttr.Setpgid = true
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd.Run()
}

// detachedProcAttr returns the attributes of a process that outlasts the terminal.
func detachedProcAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }

func editorCommand(editor, path string) *exec.Cmd {
	return exec.Command("sh", "-c", "trap : INT; "+editor+` "$1"`, "sh", path)
}

func openDefaultBrowser(url string) {
	opener := "xdg-open"
	if runtime.GOOS == "darwin" {
		opener = "open"
	}
	startBrowser(opener, url)
}

// KeepRunningInBackground keeps a read of the terminal from stopping this process while it is in the background.
func KeepRunningInBackground() { signal.Ignore(syscall.SIGTTIN) }
