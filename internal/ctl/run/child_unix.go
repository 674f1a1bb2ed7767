//go:build unix

package run

import (
	"os"
	"os/exec"
	"os/signal"

	"golang.org/x/sys/unix"
)

// child is a running program. Unlike [exec.Cmd.Wait], it also shows when the program is stopped.
type child struct {
	cmd       *exec.Cmd
	changed   chan os.Signal // receives when poll may have news
	stoppedBy unix.Signal    // 0 while it runs
	exit      *Exit          // nil until the program has ended
}

// isInit reports whether this is process 1, as in a container. That process inherits all orphans.
func isInit() bool { return unix.Getpid() == 1 }

// startChild starts a program. The caller must call poll whenever changed receives, and release after the exit.
func startChild(cmd *exec.Cmd) (*child, error) {
	c := &child{cmd: cmd, changed: make(chan os.Signal, 1)}
	c.changed <- unix.SIGCHLD // Orphans may have ended during a restart.
	signal.Notify(c.changed, unix.SIGCHLD)
	cmd.SysProcAttr = asParent()
	if err := cmd.Start(); err != nil {
		signal.Stop(c.changed)
		return nil, err
	}
	return c, nil
}

func (c *child) pid() int { return c.cmd.Process.Pid }

func (c *child) signal(sig os.Signal) { _ = c.cmd.Process.Signal(sig) }

// sharesOurGroup reports whether a signal to the process group of dsvctl reaches the program too.
func (c *child) sharesOurGroup() bool {
	group, _ := unix.Getpgid(c.pid())
	return group == unix.Getpgrp()
}

// poll updates stoppedBy and exit without waiting. In process 1, it also reaps the orphans that have ended.
func (c *child) poll() {
	wanted := c.pid()
	if isInit() {
		wanted = -1
	}
	for {
		var status unix.WaitStatus
		pid, err := unix.Wait4(wanted, &status, unix.WNOHANG|unix.WUNTRACED, nil)
		switch {
		case err == unix.EINTR:
		case err != nil || pid == 0:
			return
		case pid != c.pid():
		case status.Exited():
			c.exit = &Exit{Code: status.ExitStatus()}
		case status.Signaled():
			c.exit = new(KilledBy(status.Signal()))
		default:
			c.stoppedBy = status.StopSignal()
		}
	}
}

// release frees what the program's command holds.
func (c *child) release() {
	signal.Stop(c.changed)
	_ = c.cmd.Wait() // It fails, since poll has already collected the status.
}
