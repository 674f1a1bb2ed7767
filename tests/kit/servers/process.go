package servers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

const (
	// unpacked is where install.sh puts the packages that it does not install.
	unpacked = "/opt/dsv-test-servers"
	// nobody is the user and group of the servers if the caller is root, as whom they refuse to run.
	nobody = 65534
)

func giveAway(path string) error {
	if os.Getuid() != 0 {
		return nil
	}
	return os.Chown(path, nobody, nobody)
}

// program finds a program where Debian or install.sh has it, and otherwise leaves it to PATH.
// A name like "mysql-server/bin/mysqld" is of a package from conda-forge.
func program(name string) string {
	if strings.Contains(name, "/") && !filepath.IsAbs(name) {
		return filepath.Join(unpacked, name)
	}
	for _, root := range []string{"/", unpacked} {
		for _, dir := range []string{"usr/lib/postgresql/*/bin", "usr/sbin", "usr/bin"} {
			if found, _ := filepath.Glob(filepath.Join(root, dir, name)); found != nil {
				return found[len(found)-1]
			}
		}
	}
	return name
}

func (s *Server) command(args ...string) *exec.Cmd {
	cmd := exec.Command(program(args[0]), args[1:]...)
	if cmd.Err != nil {
		cmd.Err = fmt.Errorf("%w: tests/kit/servers/install.sh installs it", cmd.Err)
	}
	cmd.Dir = s.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + s.dir}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if os.Getuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	return cmd
}

// run runs a program to its end.
func (s *Server) run(input string, args ...string) error {
	cmd := s.command(args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", args[0], err, out)
	}
	return nil
}

// member is one process of a server, which can be started again and again.
type member struct {
	server  *Server
	args    []string
	process *os.Process
	exited  chan struct{}
}

func (s *Server) addMember(port int, args ...string) {
	s.Config.Addresses = append(s.Config.Addresses, address(port))
	s.members = append(s.members, &member{server: s, args: args})
}

func (m *member) running() bool {
	select {
	case <-m.exited:
		return false
	default:
		return m.process != nil
	}
}

func (m *member) start(flags []string) error {
	if m.running() {
		return nil
	}
	log, err := os.OpenFile(m.server.path("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := m.server.command(slices.Concat(m.args, flags)...)
	cmd.Stdout = log
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	m.process = cmd.Process
	m.exited = exited
	go func() {
		_ = cmd.Wait()
		close(exited)
	}()
	return nil
}

// kill also kills the children of the process, since those of PostgreSQL leave its process group.
func (m *member) kill() {
	if !m.running() {
		return
	}
	_ = m.process.Signal(syscall.SIGSTOP)
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%[1]d/task/%[1]d/children", m.process.Pid))
	for child := range strings.FieldsSeq(string(children)) {
		if pid, err := strconv.Atoi(child); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	_ = m.process.Kill()
	<-m.exited
}
