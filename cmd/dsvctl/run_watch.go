package main

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/dsvault/dsv"
)

const splayUsage = "with --watch: act on a change after a random part of this time, so that instances take turns"

// checkWatch refuses flags that do not go with --watch, or that need it.
func (a *app) checkWatch(watch bool, splay time.Duration) error {
	switch {
	case splay < 0, splay > 0 && !watch:
		return usage("--splay takes a time like 30s, and needs --watch")
	case watch && a.how == dsv.Local:
		return usage("--watch could miss a change with --consistency local")
	}
	return nil
}

// supervisor is dsvctl as the parent of a program: under --watch, or while the program has secret files.
type supervisor struct {
	*app
	program exec.Cmd
	supply  supply
	changes <-chan supply  // nil without --watch
	reload  syscall.Signal // that the program gets after a change; 0 restarts it
	grace   time.Duration

	signals chan os.Signal
	tty     sharedTerminal
}

// run runs the program until it ends by itself or by a signal that was passed on.
func (s *supervisor) run(ctx context.Context) error {
	s.signals = make(chan os.Signal, 16)
	for _, sig := range []os.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2, unix.SIGWINCH, unix.SIGALRM} {
		if !signal.Ignored(sig) {
			signal.Notify(s.signals, sig)
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	s.waiting.End()
	s.tty = openSharedTerminal()
	s.program.Stdin, s.program.Stdout, s.program.Stderr = s.stdin, s.stdout, s.stderr
	s.program.SysProcAttr = asParent()
	for {
		if err := writeFiles(s.supply.files); err != nil {
			return err
		}
		child := s.program
		child.Env = s.supply.env
		if err := child.Start(); err != nil {
			return s.notRun(child.Args[0], err)
		}
		ending, restart := s.attend(&child)
		if len(ending) > 0 {
			s.awaitEnd(ending)
			s.tty.reclaim(ending)
		}
		switch status := child.ProcessState.Sys().(syscall.WaitStatus); {
		case restart:
		case status.Signaled():
			return exitError(128 + int(status.Signal()))
		default:
			return exitError(status.ExitStatus())
		}
	}
}

// attend passes signals and changes on until the child has ended. It returns the processes that a restart has told to end.
func (s *supervisor) attend(child *exec.Cmd) (ending []int, restart bool) {
	ended := make(chan error, 1)
	go func() { ended <- child.Wait() }()
	var kill, resume <-chan time.Time // of a restart; of the pause after a signal
	for changes := s.changes; ; {
		select {
		case sig := <-s.signals:
			typed := sig == unix.SIGINT || sig == unix.SIGQUIT
			if typed || sig == unix.SIGTERM { // A program that is ending must not be started again.
				changes, restart, resume = nil, false, nil
			}
			if typed {
				resume = time.After(s.grace)
			}
			if !typed || !s.tty.isOurs() { // Otherwise the terminal has sent it to both.
				_ = child.Process.Signal(sig)
			}
		case <-resume:
			changes = s.changes
		case s.supply = <-changes:
			if s.reload != 0 {
				s.tell(child.Process)
			} else if !restart {
				s.note("dsvctl: a secret has changed; the program is restarted")
				ending = terminate(child.Process.Pid)
				restart, kill = true, time.After(s.grace)
			}
		case <-kill:
			send(append(family(child.Process.Pid), ending...), unix.SIGKILL)
		case <-ended:
			return ending, restart
		}
	}
}

// tell renews the program's files, and sends it the signal of --signal.
func (s *supervisor) tell(program *os.Process) {
	if err := writeFiles(s.supply.files); err != nil {
		s.note("dsvctl: %s: %v", keepsValues, err)
		return
	}
	s.note("dsvctl: a secret has changed; the program gets %s", unix.SignalName(s.reload))
	_ = program.Signal(s.reload)
}

// terminate sends SIGTERM to a process and its descendants, and returns them.
func terminate(pid int) []int {
	send([]int{pid}, unix.SIGSTOP) // Otherwise it could start something after we have looked.
	all := family(pid)
	send(all, unix.SIGTERM)
	send(all, unix.SIGCONT)
	return all
}

// awaitEnd waits for processes, which may hold a port, and kills those that outlast --grace.
func (s *supervisor) awaitEnd(pids []int) {
	for end := time.Now().Add(s.grace); len(pids) > 0 && time.Now().Before(end); pids = send(pids, 0) {
		time.Sleep(20 * time.Millisecond)
	}
	send(pids, unix.SIGKILL)
}

// family returns a process and all its descendants.
func family(pid int) []int {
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

// send sends a signal to those processes that still run, and returns them.
func send(pids []int, s syscall.Signal) []int {
	running := parents()
	return slices.DeleteFunc(slices.Clone(pids), func(pid int) bool { _, runs := running[pid]; return !runs || unix.Kill(pid, s) != nil })
}
