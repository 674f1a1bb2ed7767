package run

import (
	"os/signal"

	"golang.org/x/sys/unix"
)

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
