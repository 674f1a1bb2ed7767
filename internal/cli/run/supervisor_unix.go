//go:build unix

package run

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// programSignals are forwarded to the program, and do not terminate dsvctl.
var programSignals = []os.Signal{
	unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2, unix.SIGWINCH, unix.SIGALRM,
}

// SignalNamed returns the signal of a name like HUP or sigusr1, or 0.
func SignalNamed(name string) syscall.Signal {
	return unix.SignalNum("SIG" + strings.TrimPrefix(strings.ToUpper(name), "SIG"))
}

// runOnce starts the child and waits for it to exit. An error means that it did not start.
func (s *Supervisor) runOnce(child *exec.Cmd) (code int, restart bool, err error) {
	child.SysProcAttr = asParent()
	if err := child.Start(); err != nil {
		return 0, false, err
	}
	ending, restart := s.monitor(child)
	if len(ending) > 0 {
		s.awaitExit(ending)
		s.tty.reclaim(ending)
	}
	status := child.ProcessState.Sys().(syscall.WaitStatus)
	if status.Signaled() {
		return 128 + int(status.Signal()), restart, nil
	}
	return status.ExitStatus(), restart, nil
}

// monitor forwards signals and changes until the child has exited.
// It returns the processes to which a restart has sent SIGTERM.
func (s *Supervisor) monitor(child *exec.Cmd) (ending []int, restart bool) {
	ended := make(chan error, 1)
	go func() { ended <- child.Wait() }()
	var kill, resume <-chan time.Time // kill ends a restart's grace period, and resume the pause after a signal.
	for changes := s.Changes; ; {
		select {
		case sig := <-s.signals:
			typed := sig == unix.SIGINT || sig == unix.SIGQUIT
			if typed || sig == unix.SIGTERM { // A program that is shutting down must not be restarted.
				changes, restart, resume = nil, false, nil
			}
			if typed {
				resume = time.After(s.Grace)
			}
			if !typed || !s.tty.isForeground() { // Otherwise the terminal has sent it to both.
				_ = child.Process.Signal(sig)
			}
		case <-resume:
			changes = s.Changes
		case s.Inputs = <-changes:
			if s.Reload != 0 {
				s.reload(child.Process)
			} else if !restart {
				s.Note(restartNote)
				ending = terminate(child.Process.Pid)
				restart, kill = true, time.After(s.Grace)
			}
		case <-kill:
			signalRunning(append(processTree(child.Process.Pid), ending...), unix.SIGKILL)
		case <-ended:
			return ending, restart
		}
	}
}

// reload rewrites the program's files, and sends it the signal of --signal.
func (s *Supervisor) reload(program *os.Process) {
	if err := s.prepareInputs(); err != nil {
		s.Note("dsvctl: %s: %v", KeepsValuesNote, err)
		return
	}
	s.Note("dsvctl: a secret has changed; the program gets %s", unix.SignalName(s.Reload))
	_ = program.Signal(s.Reload)
}

// terminate sends SIGTERM to a process and its descendants, and returns them.
func terminate(pid int) []int {
	signalRunning([]int{pid}, unix.SIGSTOP) // Otherwise it could start a process after we have listed them.
	all := processTree(pid)
	signalRunning(all, unix.SIGTERM)
	signalRunning(all, unix.SIGCONT)
	return all
}

// awaitExit waits for processes, which may hold a port, and kills those that outlast --grace.
func (s *Supervisor) awaitExit(pids []int) {
	for end := time.Now().Add(s.Grace); len(pids) > 0 && time.Now().Before(end); pids = signalRunning(pids, 0) {
		time.Sleep(20 * time.Millisecond)
	}
	signalRunning(pids, unix.SIGKILL)
}

// processTree returns a process and all its descendants.
func processTree(pid int) []int {
	all, parent := []int{pid}, parents()
	for i := 0; i < len(all); i++ {
		for child, of := range parent {
			if of == all[i] && !slices.Contains(all, child) {
				all = append(all, child)
			}
		}
	}
	return all
}

// signalRunning sends a signal to those processes that still run, and returns them.
func signalRunning(pids []int, s syscall.Signal) []int {
	running := parents()
	return slices.DeleteFunc(slices.Clone(pids), func(pid int) bool { _, runs := running[pid]; return !runs || unix.Kill(pid, s) != nil })
}
