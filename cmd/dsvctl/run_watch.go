package main

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// watcher is run --watch.
type watcher struct {
	on     bool
	signal string
	grace  time.Duration
}

// run runs the program until it ends by itself or by a signal that was passed on. read returns its present environment.
func (w *watcher) run(ctx context.Context, a *app, c *client.Client, e *envFile, program exec.Cmd, read func(context.Context, *app) ([]string, error)) error {
	tell := unix.SignalNum("SIG" + strings.TrimPrefix(strings.ToUpper(w.signal), "SIG"))
	if w.signal != "" && tell == 0 {
		return usage("--signal is none: write it like HUP or USR1")
	}
	envs, err := a.follow(ctx, c, e, program.Env, read)
	if err != nil {
		return err
	}
	signals := make(chan os.Signal, 16)
	for _, s := range []os.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2, unix.SIGWINCH, unix.SIGALRM} {
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	tty, _ := os.Open("/dev/tty") // there may be none
	mode, _ := term.GetState(int(tty.Fd()))
	program.Stdin, program.Stdout, program.Stderr, program.SysProcAttr = a.stdin, a.stdout, a.stderr, asParent()
	for {
		child, ended := program, make(chan error, 1)
		if err := child.Start(); err != nil {
			return a.notRun(program.Args[0], err)
		}
		go func() { ended <- child.Wait() }()
		var ending []int                  // during a restart: the program, and what it has started
		var kill, resume <-chan time.Time // of a restart; of the pause after a signal
		changes, restart := envs, false
		for running := true; running; {
			select {
			case s := <-signals:
				typed := s == unix.SIGINT || s == unix.SIGQUIT
				if typed || s == unix.SIGTERM { // a program that is ending must not be started again
					if changes, restart, resume = nil, false, nil; typed {
						resume = time.After(w.grace)
					}
				}
				if front, _ := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCGPGRP); front != unix.Getpgrp() || !typed { // else the terminal has sent it to both
					_ = child.Process.Signal(s)
				}
			case <-resume:
				changes = envs
			case program.Env = <-changes:
				if tell != 0 {
					a.note("dsvctl: a secret has changed; the program gets %s", unix.SignalName(tell))
					_ = child.Process.Signal(tell)
				} else if !restart {
					a.note("dsvctl: a secret has changed; the program is restarted")
					send([]int{child.Process.Pid}, unix.SIGSTOP) // else it could start something after we have looked
					ending, restart, kill = send(send(family(child.Process.Pid), unix.SIGTERM), unix.SIGCONT), true, time.After(w.grace)
				}
			case <-kill:
				send(append(ending, family(child.Process.Pid)...), unix.SIGKILL)
			case <-ended:
				running = false
			}
		}
		for end := time.Now().Add(w.grace); len(ending) > 0 && time.Now().Before(end); ending = send(ending, 0) { // they may hold a port
			time.Sleep(20 * time.Millisecond)
		}
		send(ending, unix.SIGKILL)
		if status := child.ProcessState.Sys().(syscall.WaitStatus); !restart && status.Signaled() {
			return exitError(128 + int(status.Signal()))
		} else if !restart {
			return exitError(status.ExitStatus())
		} else if front, _ := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCGPGRP); front == unix.Getpgrp() {
			_ = term.Restore(int(tty.Fd()), mode) // the program had no time for it
		}
	}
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
	return slices.DeleteFunc(pids, func(pid int) bool { _, runs := running[pid]; return !runs || unix.Kill(pid, s) != nil })
}

// follow sends each environment that differs from the one before, as long as the process runs.
func (a *app) follow(ctx context.Context, c *client.Client, e *envFile, env []string, read func(context.Context, *app) ([]string, error)) (<-chan []string, error) {
	spaces := map[dsv.Namespace]bool{}
	for _, r := range e.file.References() {
		spaces[cmp.Or(r.NS, e.ns)] = true
	}
	due, envs := make(chan error, 1), make(chan []string)
	due <- nil // something may have changed since it was read
	for ns := range spaces {
		got, err := c.Changes(ctx, ns, "", nil)
		if dsv.KindOf(err) == dsv.KindDenied {
			a.note("--watch takes the verb watch")
		}
		if err != nil {
			return nil, err
		}
		go func() {
			for from := &got.Position; ; {
				got, err := c.Changes(context.Background(), ns, "", from)
				if err != nil || from == nil || len(got.Changes) > 0 {
					due <- err
				}
				if from = &got.Position; err != nil {
					from = nil
					time.Sleep(time.Second)
				}
			}
		}()
	}
	go func() {
		var notes strings.Builder
		most := max(1<<20, len(strings.Join(env, ""))+1<<16) // bytes; Linux takes 2 MiB
		quiet, failed, told := *a, "", ""
		quiet.stderr = &notes
		for retry := time.Tick(5 * time.Second); ; {
			var err error
			select {
			case err = <-due:
			case <-retry:
				if failed == "" {
					continue
				}
			}
			now := env
			if err == nil || dsv.KindOf(err) == dsv.KindGone {
				notes.Reset()
				now, err = read(context.Background(), &quiet)
			}
			if len(strings.Join(now, "")) > most || slices.ContainsFunc(now, func(v string) bool { return len(v) >= 128<<10 && !slices.Contains(env, v) }) {
				err = usage("the new values are too large for an environment")
			}
			for note := range strings.Lines(notes.String()) {
				if !strings.Contains(told, note) && !slices.Equal(now, env) { // the others were given at the start
					a.note("%s", strings.TrimSpace(note))
				}
			}
			if told = notes.String(); err != nil && failed != string(dsv.CodeOf(err)) {
				a.note("dsvctl: the program goes on with the values that it has:")
				a.report(context.Background(), withOutcome(err, notRestarted))
			}
			if failed = string(dsv.CodeOf(err)); err == nil && !slices.Equal(now, env) {
				env = now
				envs <- now
			}
		}
	}()
	return envs, nil
}
