package sleep

import "syscall"

// Yield lets other threads of this machine run at every eighth step, if any wait for a processor. Long work in the
// background calls it with the number of each step: otherwise every hop of a read waits for the end of a time slice,
// some milliseconds.
func Yield(step int) {
	if step%8 == 7 {
		_, _, _ = syscall.Syscall(syscall.SYS_SCHED_YIELD, 0, 0, 0)
	}
}
