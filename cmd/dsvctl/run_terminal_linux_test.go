package main

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/tests/kit/need"
	"github.com/dsvault/dsv/tests/kit/pty"
)

// watching returns the variables and the first arguments for a run that watches the secret VAL, and a function that changes VAL.
func watching(t *testing.T) (env []string, command string, put func(value string)) {
	t.Helper()
	need.Program(t, "bash")
	c, err := dev.Start(t.Context(), dev.Options{Memory: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	env = append(os.Environ(), "PS1=<$VAL>")
	for _, line := range c.Exports() {
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		env = append(env, name+"="+strings.Trim(value, "'"))
	}
	shell := func(line string) {
		cmd := exec.Command("sh", "-c", line)
		cmd.Env = env
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", line, err, out)
		}
	}
	token := t.TempDir() + "/token"
	shell("dsvctl token create --name shell --prefix dev --verb read,list,watch --out " + token)
	put = func(value string) { shell("echo " + value + " | dsvctl secret put VAL -") }
	put("one")
	return env, "run --token-file " + token + " --watch", put
}

func TestARestartedShellKeepsTheTerminal(t *testing.T) {
	env, command, put := watching(t)
	control, _, cmd := onTerminal(t, env, command+" --grace 100ms -- bash --norc -i")
	pty.ReadUntil(t, control, "<one>")
	put("two")
	pty.ReadUntil(t, control, "<two>")
	if _, err := control.WriteString("exit 42\r"); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 42 {
		t.Errorf("the shell has not read the keys: %v", err)
	}
}

func TestAHangUpEndsARestart(t *testing.T) {
	env, command, put := watching(t)
	program := t.TempDir() + "/program"
	script := `[ $VAL = one ] || exit 7; trap 'echo ending' TERM; echo ready; while :; do sleep 0.05; done`
	if err := os.WriteFile(program, []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	control, _, cmd := onTerminal(t, env, command+" --grace 1m -- bash "+program)
	pty.ReadUntil(t, control, "ready")
	put("two")
	pty.ReadUntil(t, control, "ending")
	_ = control.Close()
	wantKilledBy(t, cmd, syscall.SIGHUP)
}
