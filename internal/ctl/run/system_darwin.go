package run

import (
	"os/signal"

	"golang.org/x/sys/unix"
)

// lastSignal is the highest number of a signal.
const lastSignal = 31

// memoryDir returns "", since no folder is known to be in memory here.
func memoryDir(...string) string { return "" }

// parents returns the parent of each process.
func parents() map[int]int {
	of := map[int]int{}
	all, _ := unix.SysctlKinfoProcSlice("kern.proc.all") // This needs no privilege.
	for _, p := range all {
		of[int(p.Proc.P_pid)] = int(p.Eproc.Ppid)
	}
	return of
}

// asParent returns nil, since this system has neither of the protections that it sets up on Linux.
func asParent() *unix.SysProcAttr { return nil }

// withoutSIGTTOU lets do change the terminal from the background, which would normally stop the process.
func withoutSIGTTOU(do func()) {
	signal.Ignore(unix.SIGTTOU)
	defer signal.Reset(unix.SIGTTOU)
	do()
}
