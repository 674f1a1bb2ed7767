package main

import (
	"os/signal"

	"golang.org/x/sys/unix"
)

// The requests that read a terminal's state, set it, and set it after dropping
// what was typed and not read.
const (
	ttyGet      = unix.TIOCGETA
	ttySet      = unix.TIOCSETA
	ttySetFlush = unix.TIOCSETAF
)

// mounted: single files are never mounts here.
func mounted(string) bool { return false }

// memoryDir: no folder is known to be in memory here.
func memoryDir(...string) string { return "" }

// parents returns the parent of each process.
func parents() map[int]int {
	of := map[int]int{}
	all, _ := unix.SysctlKinfoProcSlice("kern.proc.all") // anybody may ask
	for _, p := range all {
		of[int(p.Proc.P_pid)] = int(p.Eproc.Ppid)
	}
	return of
}

// asParent can do nothing here.
func asParent() *unix.SysProcAttr { return nil }

// withoutSIGTTOU lets do change the terminal from the background, for which the process would be stopped.
func withoutSIGTTOU(do func()) {
	signal.Ignore(unix.SIGTTOU)
	defer signal.Reset(unix.SIGTTOU)
	do()
}
