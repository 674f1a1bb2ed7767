package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/apitest"
	"github.com/dsvault/dsv/tests/kit/need"
	"github.com/dsvault/dsv/tests/kit/pty"
)

// asParent returns the variables and the arguments with which dsvctl runs a script of bash as its child.
func asParent(t *testing.T, script string) (env []string, command string) {
	t.Helper()
	n := apitest.Serve(t, nil)
	env = append(os.Environ(), "DSV_ADDR="+n.URL, "DSV_CA="+n.CAFile, "DSV_TOKEN="+n.Token(auth.AllVerbs, ""))
	dir := t.TempDir()
	files := map[string]string{".env": "WORD=hello\n", "program": "#!" + need.Program(t, "bash") + "\n" + script}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return env, fmt.Sprintf("run --mask --env-file %[1]s/.env -- %[1]s/program", dir)
}

func press(t *testing.T, control *os.File, keys string) {
	t.Helper()
	if _, err := control.WriteString(keys); err != nil {
		t.Fatal(err)
	}
}

func send(t *testing.T, cmd *exec.Cmd, sig syscall.Signal) {
	t.Helper()
	if err := cmd.Process.Signal(sig); err != nil {
		t.Fatal(err)
	}
}

func wantKilledBy(t *testing.T, cmd *exec.Cmd, sig syscall.Signal) {
	t.Helper()
	_ = cmd.Wait()
	if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != sig {
		t.Errorf("dsvctl ended with %q, want %q", cmd.ProcessState, sig)
	}
}

func TestTheParentDiesByTheSignalOfItsProgram(t *testing.T) {
	env, command := asParent(t, "ulimit -c 0; echo ready; exec sleep 60\n")
	const realTime = syscall.Signal(37)
	for _, sig := range []syscall.Signal{unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGUSR1, unix.SIGABRT, unix.SIGSEGV, unix.SIGPWR, realTime} {
		t.Run(sig.String(), func(t *testing.T) {
			control, _, cmd := onTerminal(t, env, command)
			pty.ReadUntil(t, control, "ready")
			send(t, cmd, sig)
			wantKilledBy(t, cmd, sig)
		})
	}
	t.Run("Ctrl-C", func(t *testing.T) {
		control, _, cmd := onTerminal(t, env, command)
		pty.ReadUntil(t, control, "ready")
		press(t, control, "\x03")
		wantKilledBy(t, cmd, unix.SIGINT)
	})
	t.Run("Ctrl-C before the start", func(t *testing.T) {
		control, _, cmd := onTerminal(t, env, "run -n a --addr 127.0.0.1:1 -- true")
		pty.ReadUntil(t, control, "trying again")
		press(t, control, "\x03")
		wantKilledBy(t, cmd, unix.SIGINT)
	})
}

func TestAnExitCodeIsNoSignal(t *testing.T) {
	env, command := asParent(t, "exit 130\n")
	_, _, cmd := onTerminal(t, env, command)
	_ = cmd.Wait()
	if got := cmd.ProcessState.ExitCode(); got != 130 {
		t.Errorf("dsvctl ended with %q", cmd.ProcessState)
	}
}

// The program counts its interrupts, and reports the count at SIGVTALRM, which dsvctl forwards after all earlier signals.
func TestEachInterruptArrivesOnce(t *testing.T) {
	const count = `trap 'n=$((n+1)); echo got $n' INT; trap 'echo total $n.' VTALRM; echo ready; for _ in {1..6000}; do read -t 0.01; done`
	for name, script := range map[string]string{
		"in our group":          count,
		"in a group of its own": "cat >\"$0.inner\" <<'END'\n" + count + "\nEND\nexec setsid bash \"$0.inner\"\n",
	} {
		t.Run(name, func(t *testing.T) {
			env, command := asParent(t, script)
			control, _, cmd := onTerminal(t, env, command)
			pty.ReadUntil(t, control, "ready")
			for i, typed := range []bool{false, true, false, true, true, false} {
				if typed {
					press(t, control, "\x03")
				} else {
					send(t, cmd, unix.SIGINT)
				}
				pty.ReadUntil(t, control, fmt.Sprintf("got %d", i+1))
				send(t, cmd, unix.SIGVTALRM)
				pty.ReadUntil(t, control, fmt.Sprintf("total %d.", i+1))
			}
			send(t, cmd, unix.SIGTERM)
			wantKilledBy(t, cmd, unix.SIGTERM)
		})
	}
}

// asJob has an interactive shell start dsvctl with a script, since a process group without one cannot be suspended.
func asJob(t *testing.T, script string) (control *os.File) {
	t.Helper()
	env, command := asParent(t, script)
	control, tty := pty.Open(t)
	shell := exec.CommandContext(t.Context(), need.Program(t, "bash"), "--norc", "--noediting", "-i")
	shell.Env = append(env, "HISTFILE=", "LC_ALL=C")
	shell.Stdin, shell.Stdout, shell.Stderr = tty, tty, tty
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = shell.Wait() })

	press(t, control, "dsvctl "+command+"\n")
	return control
}

func TestTheParentIsSuspendedWithItsProgram(t *testing.T) {
	control := asJob(t, "echo rea''dy; read -r answer; echo \"heard $answer\"\n")
	pty.ReadUntil(t, control, "ready")
	press(t, control, "\x1a")
	pty.ReadUntil(t, control, "Stopped")
	press(t, control, "fg\nyes\n")
	pty.ReadUntil(t, control, "heard yes")
}

func TestTheParentIsSuspendedWhenItsProgramSuspendsItself(t *testing.T) {
	control := asJob(t, "kill -TSTP $$; echo resumed\n")
	pty.ReadUntil(t, control, "Stopped")
	press(t, control, "fg\n")
	pty.ReadUntil(t, control, "resumed")
}

func TestTheParentIsSuspendedWithAShell(t *testing.T) {
	control := asJob(t, `exec bash --norc --noediting -i -c 'suspend; read -r answer </dev/tty; echo "heard $answer"'`+"\n")
	pty.ReadUntil(t, control, "Stopped")
	press(t, control, "fg\nyes\n")
	pty.ReadUntil(t, control, "heard yes")
}

func TestProcess1ReapsOrphans(t *testing.T) {
	need.Root(t)
	// A zombie still takes signal 0, so the loop ends only when the orphan is reaped.
	env, command := asParent(t, `orphan=$(sleep 0.05 >/dev/null & echo $!)
for _ in {1..2000}; do kill -0 $orphan 2>/dev/null || kill -TERM $$; sleep 0.01; done
`)
	cmd := exec.CommandContext(t.Context(), "dsvctl", strings.Fields(command)...)
	cmd.Env = env
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID}
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		need.Missing(t, "a process cannot get a PID namespace here: %v", err)
	}
	if got, want := cmd.ProcessState.ExitCode(), 128+int(unix.SIGTERM); got != want {
		t.Errorf("exit code %d, want %d: %s", got, want, output)
	}
}
