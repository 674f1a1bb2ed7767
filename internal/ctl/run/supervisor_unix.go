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

// ownSignals concern dsvctl itself, or cannot be caught. Go's runtime uses SIGURG and SIGPROF, and a terminal stops the
// whole process group with SIGTTIN and SIGTTOU.
var ownSignals = []syscall.Signal{
	unix.SIGKILL, unix.SIGSTOP, unix.SIGCHLD, unix.SIGPIPE, unix.SIGURG, unix.SIGPROF, unix.SIGTTIN, unix.SIGTTOU,
}

// signalDelay is how much later than the program dsvctl may notice a signal that both have got.
const signalDelay = 200 * time.Millisecond

// programSignals returns the signals that are meant for the program, and do not terminate dsvctl.
func programSignals() (signals []os.Signal) {
	for sig := syscall.Signal(1); sig <= lastSignal; sig++ {
		if !slices.Contains(ownSignals, sig) {
			signals = append(signals, sig)
		}
	}
	return signals
}

// isInterrupt reports whether sig is that of Ctrl-C or Ctrl-\, which a program may survive.
func isInterrupt(sig os.Signal) bool { return sig == unix.SIGINT || sig == unix.SIGQUIT }

func asksToExit(sig os.Signal) bool { return isInterrupt(sig) || sig == unix.SIGTERM }

// SignalNamed returns the signal of a name like HUP or sigusr1, or 0.
func SignalNamed(name string) syscall.Signal {
	return unix.SignalNum("SIG" + strings.TrimPrefix(strings.ToUpper(name), "SIG"))
}

// runOnce starts the program and waits for it to exit. An error means that it did not start.
func (s *Supervisor) runOnce(cmd *exec.Cmd) (_ Exit, restart bool, _ error) {
	program, err := startChild(cmd)
	if err != nil {
		return Exit{}, false, err
	}
	ending, restart := s.monitor(program)
	program.release()
	if len(ending) > 0 {
		s.awaitExit(ending)
		s.tty.reclaim(ending)
	}
	for restart && len(s.signals) > 0 { // These have found no program to go to.
		if sig := <-s.signals; asksToExit(sig) || sig == unix.SIGHUP {
			return KilledBy(sig.(syscall.Signal)), false, nil
		}
	}
	return *program.exit, restart, nil
}

// monitor forwards signals and changes until the program has exited.
// It returns the processes to which a restart has sent SIGTERM.
func (s *Supervisor) monitor(program *child) (ending []int, restart bool) {
	var kill, resume <-chan time.Time // kill ends a restart's grace period, and resume the pause after a signal.
	suspending := false               // SIGTSTP has arrived, and the program decides whether to stop.
	var stoppedItself <-chan time.Time
	hadTerminal := false // The program has stopped while a process group of its own was in the foreground.
	for changes := s.Changes; program.exit == nil; {
		select {
		case sig := <-s.signals:
			if asksToExit(sig) || sig == unix.SIGHUP && s.tty.hasHungUp() { // A program that is shutting down must not be restarted.
				changes, restart, resume = nil, false, nil
			}
			switch {
			case isInterrupt(sig):
				resume = time.After(s.Grace)
			case sig == unix.SIGTSTP:
				suspending = true
			case sig == unix.SIGCONT:
				suspending = false
				program.stoppedBy = 0
				if hadTerminal && s.tty.isForeground() {
					s.tty.setForeground(program.pid())
					hadTerminal = false
				}
			}
			if !s.tty.sentToGroup(sig) || !program.sharesOurGroup() {
				program.signal(sig)
			}
		case <-resume:
			changes = s.Changes
		case s.Inputs = <-changes:
			if s.Reload != 0 {
				s.reload(program)
			} else if !restart {
				s.Note(restartNote)
				ending = terminate(program.pid())
				restart, kill = true, time.After(s.Grace)
			}
		case <-kill:
			signalRunning(append(processTree(program.pid()), ending...), unix.SIGKILL)
		case <-program.changed:
			program.poll()
			if program.stoppedBy == unix.SIGTSTP {
				stoppedItself = time.After(signalDelay)
			}
			if program.stoppedBy != 0 && program.exit == nil && s.tty.foreground() == program.pid() { // A shell's suspend does that.
				suspending = true
				hadTerminal = true
			}
		case <-stoppedItself: // A program that reads raw keys, such as Node's REPL, answers Ctrl-Z so.
			suspending = suspending || program.stoppedBy == unix.SIGTSTP && len(s.signals) == 0 && s.tty.isForeground()
		}
		if suspending && program.stoppedBy != 0 && ending == nil { // The shell takes the terminal back only when dsvctl stops.
			suspending = false
			stoppedItself = nil
			_ = unix.Kill(unix.Getpid(), unix.SIGSTOP)
		}
	}
	return ending, restart
}

// reload rewrites the program's files, and sends it the signal of --signal.
func (s *Supervisor) reload(program *child) {
	if err := s.prepareInputs(); err != nil {
		s.Note("dsvctl: %s: %v", KeepsValuesNote, err)
		return
	}
	s.Note("dsvctl: a secret has changed; sending %s to the program", unix.SignalName(s.Reload))
	program.signal(s.Reload)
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
