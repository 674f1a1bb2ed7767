package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/need"
)

// site is a workstation and some machines, each a temporary folder with a loopback address. Scripts stand in for ssh
// and sudo, and keep the work of dpkg, apt-get and tar inside these folders. systemd's tools create the users and enable
// the units there, and boot starts them.
type site struct {
	shell   // of the workstation
	base    string
	running map[string]*exec.Cmd // by host and unit
}

var standIns = map[string]string{
	"ssh": `while [ "$1" = -o ] || [ "$1" = -F ]; do shift 2; done
export MACHINE="$SITE/$1"
cd "$MACHINE" 2>/dev/null || { echo "ssh: connect to host $1: No route to host" >&2; exit 255; }
exec sh -c "$2"`,
	"sudo": `exec "$@"`,
	// On a machine, dsvctl reads folders with tar -C.
	"tar": `if [ "$1" = -C ] && [ "$MACHINE" != "$SITE/workstation" ]; then folder=$MACHINE$2 && shift 2 && set -- -C "$folder" "$@"; fi
PATH=/usr/bin:/bin exec tar "$@"`,
	// An empty package stands for the bare programs.
	"dpkg": `[ -s "$2" ] && exec debian.sh "$MACHINE" dpkg "$@"
install -d "$MACHINE/usr/bin" && ln "$SITE"/programs/* "$MACHINE/usr/bin"`,
	"apt-get": `exec debian.sh "$MACHINE" apt-get "$@"`,
	"dsvctl": `[ "$MACHINE" = "$SITE/workstation" ] || set -- "$@" --root "$MACHINE"
exec "$MACHINE/usr/bin/dsvctl" "$@"`,
}

func newSite(t *testing.T) *site {
	need.Root(t)
	need.Program(t, "systemd-sysusers")
	base := t.TempDir()
	must(t, os.Chmod(filepath.Dir(base), 0o755)) // The processes run as their own users.
	must(t, os.Chmod(base, 0o755))
	for name, script := range standIns {
		write(t, filepath.Join(base, "tools", name), "#!/bin/sh\n"+script+"\n")
	}
	write(t, filepath.Join(base, "tools/debian.sh"), read(t, "testdata/debian.sh"))
	s := &site{base: base, running: map[string]*exec.Cmd{}}
	s.addMachine(t, "workstation")
	home := s.path("workstation")
	s.shell = shell{t, home, []string{
		"PATH=" + s.path("tools") + ":" + os.Getenv("PATH"), "SITE=" + base, "MACHINE=" + home, "XDG_CONFIG_HOME=" + home, "DSV_SSH=",
	}}
	t.Cleanup(func() {
		s.cutPower()
		if log, _ := os.ReadFile(s.path("log")); t.Failed() {
			t.Logf("the processes said at last:\n%s", log[max(len(log)-6000, 0):])
		}
	})
	return s
}

func (s *site) path(elem ...string) string { return filepath.Join(s.base, filepath.Join(elem...)) }

func host(i int) string { return fmt.Sprintf("127.0.0.%d", 10+i) }

func (s *site) addMachine(t *testing.T, name string) {
	must(t, os.Mkdir(s.path(name), 0o755))
	must(t, os.Chmod(s.path(name), 0o755))
}

// freePorts returns the first of four free ports, which no other test will take.
func (s *site) freePorts() int {
	first, err := cluster.FreeBlock(4)
	must(s.t, err)
	return first
}

// try types a command on the workstation, and returns all its output and its exit code.
func (s *site) try(line string) (string, int) {
	cmd := s.command("sh", "-c", line)
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

// expect types a command, and checks its exit code and that its output matches all patterns.
func (s *site) expect(code int, line string, patterns ...string) string {
	s.t.Helper()
	out, got := s.try(line)
	s.t.Logf("$ %s\n%s", line, out)
	if got != code {
		s.t.Fatalf("exit code %d, want %d", got, code)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(out) {
			s.t.Fatalf("the output lacks %q", pattern)
		}
	}
	return out
}

// await repeats a command until it succeeds.
func (s *site) await(line string) {
	s.t.Helper()
	for deadline := time.Now().Add(90 * time.Second); ; time.Sleep(200 * time.Millisecond) {
		out, code := s.try(line)
		if code == 0 {
			return
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("%s: exit code %d\n%s", line, code, out)
		}
	}
}

// boot starts each enabled unit that does not run, with its user, folder, variables and command.
func (s *site) boot() {
	for _, role := range []bundle.Role{bundle.Keeper, bundle.Node} {
		unit := machine.Services[role].Unit
		roots, err := filepath.Glob(s.path("127.*"))
		must(s.t, err)
		for _, root := range roots {
			_, err := os.Lstat(filepath.Join(root, "etc/systemd/system/multi-user.target.wants", unit))
			if name := filepath.Base(root) + " " + unit; err == nil && s.running[name] == nil {
				s.start(name, s.unitCommand(&machine.Machine{Root: root}, role))
			}
		}
	}
}

var absolutePath = regexp.MustCompile(`(^|[ =])-?/`)

func (s *site) unitCommand(m *machine.Machine, role bundle.Role) *exec.Cmd {
	cmd := &exec.Cmd{Dir: m.Root, Env: []string{}}
	for _, file := range m.UnitFiles(role) {
		for line := range strings.Lines(read(s.t, file)) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			value = absolutePath.ReplaceAllString(value, "${1}"+m.Root+"/")
			switch key {
			case "User":
				user, err := m.User(value)
				must(s.t, err)
				cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(user.UID), Gid: uint32(user.GID)}}
			case "Environment":
				cmd.Env = append(cmd.Env, value)
			case "WorkingDirectory":
				cmd.Dir = value
			case "ExecStart":
				cmd.Args = strings.Fields(value)
				cmd.Path = cmd.Args[0]
			}
		}
	}
	return cmd
}

func (s *site) start(name string, cmd *exec.Cmd) {
	log, err := os.OpenFile(s.path("log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must(s.t, err)
	defer log.Close()
	cmd.Stdout = log
	cmd.Stderr = log
	must(s.t, cmd.Start())
	s.running[name] = cmd
}

// background runs a command on the workstation until it ends or the power is cut.
func (s *site) background(line string) *exec.Cmd {
	cmd := s.command("sh", "-c", "exec "+line)
	s.start(line, cmd)
	return cmd
}

func (s *site) cutPower() {
	for _, cmd := range s.running {
		_ = cmd.Process.Kill()
	}
	for _, cmd := range s.running {
		_ = cmd.Wait()
	}
	clear(s.running)
}
