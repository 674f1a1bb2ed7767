package doctor

import (
	"context"

	"golang.org/x/sys/unix"

	"github.com/dsvault/dsv/internal/protocol/health"
)

// unsynchronized is the kernel's estimate of the clock's error, in microseconds, when no daemon corrects it.
const unsynchronized = 16_000_000

func checkTimeSync(context.Context) []Result {
	var clock unix.Timex // Without modes, the call only reads.
	if _, err := unix.Adjtimex(&clock); err != nil {
		return []Result{Clock.warn("the kernel does not tell whether the clock is synchronized: %v", err).as(health.ClockSkew)}
	}
	if clock.Maxerror >= unsynchronized {
		return []Result{Clock.warn("no time service synchronizes the clock").as(health.ClockSkew)}
	}
	return []Result{Clock.ok("is synchronized")}
}

// inMemory reports whether a reboot empties dir.
func inMemory(dir string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(dir, &fs) == nil && fs.Type == unix.TMPFS_MAGIC
}
