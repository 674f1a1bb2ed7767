//go:build unix

package run

import (
	"os"
	"slices"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// sharedTerminal is the controlling terminal of dsvctl and its program. If there is none, its methods do nothing.
type sharedTerminal struct {
	tty     *os.File
	mode    *term.State // before the program started
	witness *witness    // nil without a terminal, or if it has failed
}

func openSharedTerminal() *sharedTerminal {
	tty, err := os.Open("/dev/tty")
	if err != nil {
		return &sharedTerminal{}
	}
	mode, _ := term.GetState(int(tty.Fd()))
	return &sharedTerminal{tty, mode, startWitness()}
}

func (t *sharedTerminal) close() {
	if t.witness != nil {
		t.witness.stop()
	}
	_ = t.tty.Close()
}

// foreground returns the terminal's foreground process group, or 0.
func (t *sharedTerminal) foreground() int {
	group, _ := unix.IoctlGetInt(int(t.tty.Fd()), unix.TIOCGPGRP)
	return group
}

func (t *sharedTerminal) isForeground() bool { return t.foreground() == unix.Getpgrp() }

func (t *sharedTerminal) setForeground(group int) {
	withoutSIGTTOU(func() { _ = unix.IoctlSetPointerInt(int(t.tty.Fd()), unix.TIOCSPGRP, group) })
}

// hasHungUp reports whether there was a terminal, and it is gone.
func (t *sharedTerminal) hasHungUp() bool {
	_, err := unix.IoctlGetInt(int(t.tty.Fd()), unix.TIOCGPGRP)
	return t.tty != nil && err != nil
}

// reclaim restores the terminal, which the terminated processes had no time to do. A shell, for example, makes a
// foreground group of its own, and turns the echo off. A dsvctl in the background leaves the terminal alone.
func (t *sharedTerminal) reclaim(ended []int) {
	group := t.foreground()
	if group > 0 && (slices.Contains(ended, group) || unix.Kill(-group, 0) == unix.ESRCH) {
		t.setForeground(unix.Getpgrp())
	}
	if t.mode != nil && t.isForeground() {
		_ = term.Restore(int(t.tty.Fd()), t.mode)
	}
}
