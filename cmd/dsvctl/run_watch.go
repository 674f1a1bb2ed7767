package main

import (
	"cmp"
	"context"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// watcher is run --watch.
type watcher struct {
	on     bool
	signal string
	grace  time.Duration
}

func (w *watcher) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&w.on, "watch", false, "stay as the parent, and restart the program when a secret changes")
	cmd.Flags().StringVar(&w.signal, "signal", "", "send this signal, like HUP, and do not restart: the program keeps its environment, and has to fetch what it needs")
	cmd.Flags().DurationVar(&w.grace, "grace", 10*time.Second, "time between SIGTERM and SIGKILL in a restart")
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
	tty, noTerminal := os.Open("/dev/tty")
	program.Stdin, program.Stdout, program.Stderr = a.stdin, a.stdout, a.stderr
	program.SysProcAttr = &syscall.SysProcAttr{Setpgid: noTerminal != nil} // in another group it could not read a terminal
	for stopping := false; ; {
		child, ended := program, make(chan error, 1)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := child.Start(); err != nil {
			return a.notRun(program.Args[0], err)
		}
		go func() { ended <- child.Wait() }()
		all := child.Process.Pid
		if noTerminal != nil {
			all = -all
		}
		var kill <-chan time.Time // set during a restart
		for running := true; running; {
			select {
			case s := <-signals:
				stopping = stopping || s == unix.SIGINT || s == unix.SIGQUIT || s == unix.SIGTERM
				front, _ := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCGPGRP)
				if front != unix.Getpgrp() || s != unix.SIGINT && s != unix.SIGQUIT { // else the terminal has sent it to both
					_ = child.Process.Signal(s)
				}
			case program.Env = <-envs:
				if tell != 0 {
					a.note("dsvctl: a secret has changed; the program gets %s", unix.SignalName(tell))
					_ = child.Process.Signal(tell)
				} else if kill == nil {
					a.note("dsvctl: a secret has changed; the program is restarted")
					_, kill = unix.Kill(all, unix.SIGTERM), time.After(w.grace)
				}
			case <-kill:
				_ = unix.Kill(all, unix.SIGKILL)
			case <-ended:
				running = false
			}
		}
		if status := child.ProcessState.Sys().(syscall.WaitStatus); (kill == nil || stopping) && status.Signaled() {
			return exitError(128 + int(status.Signal()))
		} else if kill == nil || stopping {
			return exitError(status.ExitStatus())
		}
		for end := time.Now().Add(w.grace); all < 0 && unix.Kill(all, 0) == nil && time.Now().Before(end); { // what it has started may hold a port
			time.Sleep(20 * time.Millisecond)
		}
		if all < 0 {
			_ = unix.Kill(all, unix.SIGKILL)
		}
	}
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
		quiet, failed := *a, ""
		quiet.stderr = io.Discard // its warnings were given at the start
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
				now, err = read(context.Background(), &quiet)
			}
			if err != nil && failed != string(dsv.CodeOf(err)) {
				a.note("dsvctl: the program goes on with the values that it has:")
				a.report(context.Background(), err)
			}
			if failed = string(dsv.CodeOf(err)); err == nil && !slices.Equal(now, env) {
				env = now
				envs <- now
			}
		}
	}()
	return envs, nil
}
