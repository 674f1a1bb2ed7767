package windows

import (
	"bufio"
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/dsvault/dsv/tests/kit/programs"
	"github.com/dsvault/dsv/tests/kit/pty"
)

const waitTimeout = time.Minute

// startCluster runs dsvnode dev on Linux until the test ends, and returns its variables with paths of Windows.
func startCluster(t *testing.T) (vars map[string]string, stop func()) {
	bin, err := programs.Dir()
	check(t, err)
	cmd := exec.Command(filepath.Join(bin, "dsvnode"), "dev", "--dir", filepath.Join(t.TempDir(), "dev"), "--port", "0", "--no-context")
	stdout, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	stop = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	}
	t.Cleanup(stop)
	vars = map[string]string{}
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "# dsvctl status") {
			return vars, stop
		}
		name, value, _ := strings.Cut(strings.TrimPrefix(lines.Text(), "export "), "=")
		vars[name] = windowsPath(strings.Trim(value, "'"))
	}
	t.Fatal("dsvnode dev did not start")
	return nil, nil
}

func windowsPath(path string) string {
	if !filepath.IsAbs(path) {
		return path
	}
	return "Z:" + strings.ReplaceAll(path, "/", `\`)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// machine runs programs of Windows in a folder of its own.
type machine struct {
	*testing.T
	dir string
	env []string
}

func newMachine(t *testing.T) *machine {
	m := &machine{T: t, dir: filepath.Join(t.TempDir(), "my prüject")}
	check(t, os.Mkdir(m.dir, 0o755))
	m.env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "XDG_") || strings.HasPrefix(v, "DSV_") })
	return m
}

func (m *machine) command(args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(m.Context(), 2*waitTimeout)
	m.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "wine", args...)
	cmd.Dir = m.dir
	cmd.Env = m.env
	cmd.WaitDelay = time.Second
	return cmd
}

// expect runs a program, and checks its exit code and a part of its output, all of which it returns.
func (m *machine) expect(code int, text string, args ...string) string {
	m.Helper()
	cmd := m.command(args...)
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !bytes.Contains(output, []byte(text)) {
		m.Errorf("%q: %v, want exit code %d and %q:\n%s", args, err, code, text, output)
	}
	return string(output)
}

// dsvctl is expect for arguments without blanks.
func (m *machine) dsvctl(code int, text, line string) string {
	m.Helper()
	return m.expect(code, text, strings.Fields("dsvctl "+line)...)
}

func (m *machine) write(name, text string) {
	m.Helper()
	check(m.T, os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o644))
}

func (m *machine) put(secret, value string) {
	m.Helper()
	m.write("value", value)
	m.dsvctl(0, "", "secret put --exact "+secret+" @value")
}

// private checks a file's content, and the mode to which Wine has mapped its access control list.
// Wine gives the group what the user has, so only the bits for others tell.
func (m *machine) private(path, text string) {
	m.Helper()
	if !filepath.IsAbs(path) {
		path = filepath.Join(m.dir, path)
	}
	info, err := os.Stat(path)
	check(m.T, err)
	content, _ := os.ReadFile(path) // A folder has none.
	if info.Mode().Perm()&0o007 != 0 || !bytes.Contains(content, []byte(text)) {
		m.Errorf("%s has mode %v and %q, want a private file with %q", path, info.Mode(), content, text)
	}
}

func (m *machine) eventually(what string, holds func() bool) {
	m.Helper()
	for deadline := time.Now().Add(waitTimeout); !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			m.Fatalf("waited in vain until %s", what)
		}
	}
}

// process is a program that runs while the test goes on.
type process struct {
	t      *testing.T
	cmd    *exec.Cmd
	screen *os.File // gives its output; on a console it also takes keys
	output *os.File // the other end
	shown  []byte
}

// start runs dsvctl with its output in a pipe.
func (m *machine) start(line string) *process {
	screen, output, err := os.Pipe()
	check(m.T, err)
	defer output.Close()
	cmd := m.command(strings.Fields("dsvctl " + line)...)
	return m.launch(cmd, screen, output)
}

// startOnConsole runs dsvctl as a person does.
func (m *machine) startOnConsole(line string) *process {
	screen, tty := pty.Open(m.T)
	cmd := m.command(strings.Fields("dsvctl " + line)...)
	cmd.Stdin = tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	return m.launch(cmd, screen, tty)
}

func (m *machine) launch(cmd *exec.Cmd, screen, output *os.File) *process {
	cmd.Stdout = output
	cmd.Stderr = output
	check(m.T, cmd.Start())
	m.Cleanup(func() {
		_ = cmd.Wait()
		_ = screen.Close()
	})
	return &process{t: m.T, cmd: cmd, screen: screen, output: output}
}

// await reads until the output matches, and returns the last group of the match.
func (p *process) await(pattern string) string {
	p.t.Helper()
	check(p.t, p.screen.SetReadDeadline(time.Now().Add(waitTimeout)))
	wanted := regexp.MustCompile(pattern)
	for !wanted.Match(p.shown) {
		more := make([]byte, 4096)
		n, err := p.screen.Read(more)
		if err != nil {
			p.t.Fatalf("%v before %s:\n%q", err, pattern, p.shown)
		}
		p.shown = append(p.shown, more[:n]...)
	}
	groups := wanted.FindSubmatch(p.shown)
	return string(groups[len(groups)-1])
}

// readsKeys reports whether Wine's console has taken the terminal over. Until its first read, Linux echoes the keys.
func (p *process) readsKeys() bool {
	state, err := unix.IoctlGetTermios(int(p.output.Fd()), unix.TCGETS)
	return err == nil && state.Lflag&unix.ECHO == 0
}

// ends types keys, if there are any, and checks the exit code.
func (p *process) ends(code int, keys string) {
	p.t.Helper()
	if keys != "" {
		_, err := p.screen.WriteString(keys)
		check(p.t, err)
	}
	if err := p.cmd.Wait(); p.cmd.ProcessState.ExitCode() != code {
		p.t.Errorf("%q: %v, want exit code %d:\n%q", p.cmd.Args, err, code, p.shown)
	}
}
