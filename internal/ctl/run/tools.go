package run

import (
	"cmp"
	"context"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// Shell runs a shell command, which gets neither dsvctl's variables nor standard input.
func Shell(ctx context.Context, line string, stdout, stderr io.Writer) error {
	shell := ShellCommand(ctx, line)
	shell.Stdout, shell.Stderr = stdout, stderr
	return shell.Run()
}

// ShellCommand returns a shell command that does not get dsvctl's variables.
func ShellCommand(ctx context.Context, line string) *exec.Cmd {
	shell := SystemShell(ctx, line)
	shell.Env = withoutDSVVariables(os.Environ())
	shell.SysProcAttr = cmp.Or(shell.SysProcAttr, asParent())
	return shell
}

// selfCommand returns a hidden command of this program. It gets no variables, since it needs no token.
func selfCommand(name string) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(self, name)
	cmd.Env = []string{}
	return cmd, nil
}

// SurviveSignals keeps this process from being ended by Ctrl-C, a hang-up and the like, so that it can clean up.
func SurviveSignals() {
	signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGTERM)
}

// OpenBrowser shows a URL or a file, if this machine has a browser.
func OpenBrowser(getenv func(string) string, url string) {
	if program := getenv("BROWSER"); program != "" {
		startBrowser(program, url)
		return
	}
	openDefaultBrowser(url)
}

func startBrowser(program, url string) {
	browser := exec.Command(program, url)
	browser.Env = withoutDSVVariables(os.Environ())
	if wrapBatchFile(browser) == nil && browser.Start() == nil { // Otherwise the user opens the address by hand.
		_ = browser.Process.Release()
	}
}
