package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/server/dev"
	"github.com/dsvault/dsv/tests/kit/need"
	"github.com/dsvault/dsv/tests/kit/pty"
)

func TestARestartedShellKeepsTheTerminal(t *testing.T) {
	need.Program(t, "bash")
	c, err := dev.Start(t.Context(), dev.Options{Memory: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	env := append(os.Environ(), "PS1=<$VAL>")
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
	shell("echo one | dsvctl secret put VAL -")
	control, _, cmd := onTerminal(t, env, "run --token-file "+token+" --watch --grace 100ms -- bash --norc -i")
	pty.ReadUntil(t, control, "<one>")
	shell("echo two | dsvctl secret put VAL -")
	pty.ReadUntil(t, control, "<two>")
	if _, err := control.WriteString("exit 42\r"); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 42 {
		t.Errorf("the shell has not read the keys: %v", err)
	}
}
