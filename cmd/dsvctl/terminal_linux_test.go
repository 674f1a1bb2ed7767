package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/pty"
)

// TestKeysAtAPrompt: Ctrl-C ends every wait for input at once, and leaves a
// terminal that shows what is typed. Ctrl-D is an empty answer.
func TestKeysAtAPrompt(t *testing.T) {
	const ctrlC, ctrlD = "\x03", "\x04"
	key := "-----BEGIN KEY-----\r" + strings.Repeat("MIIEvQIBADANBgkqhkiG9w0BAQEFAASC\r", 50) + "-----END KEY-----\r"
	n := apitest.Serve(t, nil)
	env := append(os.Environ(), "DSV_ADDR="+n.URL, "DSV_CA="+n.CAFile, "DSV_TOKEN="+n.Token(auth.AllVerbs, ""))
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte("X=enc(PW)\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		key, command, prompt string
		code                 int
		says                 string
	}{
		{ctrlC, "secret create -n a K", "(not shown): ", 130, ""},
		{ctrlC, "env encrypt --in-place -n a " + file, "(not shown): ", 130, ""},
		{"", "env encrypt -n a " + file, "nothing is stored yet: give --in-place", 1, ""}, // who wants to look first
		{ctrlC, "secret destroy -n a K --all", "to go on: ", 130, ""},
		{ctrlD, "secret create -n a K", "(not shown): ", 1, "the answer is empty"},
		{ctrlD, "secret create -n a K --allow-empty", "(not shown): ", 0, "a:K version 1"},
		{ctrlD, "secret destroy -n a K --all", "to go on: ", 1, "not confirmed"},
		{key, "secret create -n a PEM", "(not shown): ", 1, "more than one line: for such a value give - for standard input, or @FILE"},
		{key, "env encrypt --in-place -n a " + file, "(not shown): ", 1, "give --value PW=@FILE"},
		{key + ctrlC, "secret create -n a PEM", "(not shown): ", 1, "more than one line"},
		{"hunter2\r\n", "secret create -n a PASTED", "(not shown): ", 0, "a:PASTED version 1"},
	} {
		t.Run(fmt.Sprintf("%q at %s", c.key, c.command), func(t *testing.T) {
			control, tty, cmd := onTerminal(t, env, c.command)
			pty.ReadUntil(t, control, c.prompt)
			if _, err := control.WriteString(c.key); err != nil {
				t.Fatal(err)
			}
			_ = cmd.Wait()
			if got := cmd.ProcessState.ExitCode(); got != c.code {
				t.Errorf("exit code %d, want %d", got, c.code)
			}
			if s, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS); err != nil || s.Lflag&unix.ECHO == 0 {
				t.Errorf("the terminal does not show what is typed: %v", err)
			}
			if _, err := term.MakeRaw(int(tty.Fd())); err != nil {
				t.Fatal(err)
			}
			if unread, err := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCINQ); err != nil || unread > 0 {
				t.Errorf("the shell gets %d bytes of what was typed: %v", unread, err)
			}
			pty.ReadUntil(t, control, c.says)
		})
	}
}

// A prompt has the terminal mark pastes, and turns that off again.
func TestAPromptHasPastesMarked(t *testing.T) {
	n := apitest.Serve(t, nil)
	env := append(os.Environ(), "TERM=xterm", "DSV_ADDR="+n.URL, "DSV_CA="+n.CAFile, "DSV_TOKEN="+n.Token(auth.AllVerbs, ""))
	control, _, _ := onTerminal(t, env, "secret create -n a K")
	pty.ReadUntil(t, control, "\x1b[?2004h")
	if _, err := control.WriteString("\x1b[200~one\rtwo\x1b[201~"); err != nil {
		t.Fatal(err)
	}
	pty.ReadUntil(t, control, "\x1b[?2004l")
	pty.ReadUntil(t, control, "more than one line")
}

// TestSavedWhileAPromptWaits: what an editor saved meanwhile is not replaced.
func TestSavedWhileAPromptWaits(t *testing.T) {
	n := apitest.Serve(t, nil)
	env := append(os.Environ(), "DSV_ADDR="+n.URL, "DSV_CA="+n.CAFile, "DSV_TOKEN="+n.Token(auth.AllVerbs, ""))
	file := filepath.Join(t.TempDir(), "file")
	save := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save("X=enc(PW)\n")
	control, _, _ := onTerminal(t, env, "env encrypt --in-place -n a "+file)
	pty.ReadUntil(t, control, "(not shown): ")
	save("X=enc(PW)\nY=1\n")
	if _, err := control.WriteString("hunter2\r"); err != nil {
		t.Fatal(err)
	}
	pty.ReadUntil(t, control, "was changed meanwhile: nothing was stored")
	if got, err := os.ReadFile(file); string(got) != "X=enc(PW)\nY=1\n" {
		t.Errorf("%q, %v", got, err)
	}
}

// TestCtrlCWhileWaiting: for a server that is gone, for one that does not answer, for
// input. Only a write that may have been done needs a word.
func TestCtrlCWhileWaiting(t *testing.T) {
	n := apitest.Serve(t, nil)
	env := append(os.Environ(), "DSV_ADDR="+n.URL, "DSV_CA="+n.CAFile, "DSV_TOKEN="+n.Token(auth.AllVerbs, ""))
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	reached, leave := make(chan struct{}), make(chan struct{})
	defer close(leave)
	n.Intercept(func(c *api.Call, handle func(*api.Call) error) error {
		if strings.HasSuffix(c.Route.Pattern, "/undelete") {
			reached <- struct{}{}
			<-leave
		}
		return handle(c)
	})
	for _, c := range []struct {
		command string
		waits   func(t *testing.T, control *os.File) // until it does
		says    string
	}{
		{"secret get -n a K --addr 127.0.0.1:1", func(t *testing.T, control *os.File) {
			pty.ReadUntil(t, control, "trying again; Ctrl-C ends it")
		}, "^C"},
		{"secret put -n a K @" + pipe, func(t *testing.T, _ *os.File) {
			w, err := os.OpenFile(pipe, os.O_WRONLY, 0) // waits for the reader
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = w.Close() })
		}, "^C"},
		{"secret undelete -n a K", func(*testing.T, *os.File) { <-reached }, "the command may have taken effect: check before you run it again"},
	} {
		t.Run(c.command, func(t *testing.T) {
			control, tty, cmd := onTerminal(t, env, c.command)
			before, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
			if err != nil {
				t.Fatal(err)
			}
			c.waits(t, control)
			if _, err := control.WriteString("\x03"); err != nil {
				t.Fatal(err)
			}
			_ = cmd.Wait()
			if got := cmd.ProcessState.ExitCode(); got != exit.Interrupted {
				t.Errorf("exit code %d", got)
			}
			if after, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS); err != nil || *after != *before {
				t.Errorf("the terminal is not as it was: %v", err)
			}
			pty.ReadUntil(t, control, c.says)
		})
	}
}

// TestRunIsTheProgram: the program has dsvctl's process, its terminal and signals,
// and its own exit code.
func TestRunIsTheProgram(t *testing.T) {
	n := apitest.Serve(t, nil)
	env := append(os.Environ(), "DSV_ADDR="+n.URL, "DSV_CA="+n.CAFile, "DSV_TOKEN="+n.Token(auth.AllVerbs, ""))
	dir := t.TempDir()
	for name, text := range map[string]string{
		".env":    "WORD=hello\n",
		"program": "#!/bin/sh\ntrap 'echo caught; exit 42' INT\ntest -t 0 && echo $WORD from $$\nread x\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	control, _, cmd := onTerminal(t, env, "run --env-file "+dir+"/.env -- "+dir+"/program")
	pty.ReadUntil(t, control, fmt.Sprintf("hello from %d", cmd.Process.Pid))
	if _, err := control.WriteString("\x03"); err != nil {
		t.Fatal(err)
	}
	pty.ReadUntil(t, control, "caught")
	_ = cmd.Wait()
	if got := cmd.ProcessState.ExitCode(); got != 42 {
		t.Errorf("exit code %d", got)
	}
}

// onTerminal starts dsvctl on a terminal of its own, for 20 s at most.
func onTerminal(t *testing.T, env []string, command string) (control, tty *os.File, cmd *exec.Cmd) {
	t.Helper()
	control, tty = pty.Open(t)
	cmd = exec.CommandContext(t.Context(), "dsvctl", strings.Fields(command)...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = env, tty, tty, tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stuck := time.AfterFunc(long.Timeout, func() { _ = cmd.Process.Kill() })
	t.Cleanup(func() { stuck.Stop() })
	return control, tty, cmd
}
