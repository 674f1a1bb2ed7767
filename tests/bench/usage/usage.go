// Package usage tells the benchmarks what processes use, on Linux. A process that has ended uses nothing.
package usage

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// CPU returns the processor time that the processes have used together.
func CPU(pids ...int) (total time.Duration) {
	for _, pid := range pids {
		// This is the clock of clock_getcpuclockid(3). /proc counts in steps of 10 ms, too coarse for an idle node.
		clock := int32(^pid<<3 | 2)
		var used unix.Timespec
		if pid > 0 && unix.ClockGettime(clock, &used) == nil {
			total += time.Duration(used.Nano())
		}
	}
	return total
}

// Watch returns a function that tells the processor time from now on: of all processes, and of the busiest.
func Watch(pids ...int) func() (total, busiest time.Duration) {
	before := map[int]time.Duration{}
	for _, pid := range pids {
		before[pid] = CPU(pid)
	}
	return func() (total, busiest time.Duration) {
		for pid, start := range before {
			used := max(0, CPU(pid)-start)
			total += used
			busiest = max(busiest, used)
		}
		return total, busiest
	}
}

// Resident returns the resident bytes of the largest of the processes, including mapped files.
func Resident(pids ...int) int64 { return largest("VmRSS:", pids) }

// Anonymous is Resident without mapped files, whose pages the kernel can take back.
func Anonymous(pids ...int) int64 { return largest("RssAnon:", pids) }

// Peak returns the highest value that Resident has had.
func Peak(pids ...int) int64 { return largest("VmHWM:", pids) }

func largest(field string, pids []int) (bytes int64) {
	for _, pid := range pids {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		for line := range strings.Lines(string(status)) {
			if rest, ok := strings.CutPrefix(line, field); ok {
				kib, _ := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(rest), " kB"), 10, 64)
				bytes = max(bytes, kib<<10)
			}
		}
	}
	return bytes
}
