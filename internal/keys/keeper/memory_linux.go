package keeper

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// newBuffer maps size bytes of its own pages, kept out of core files and, if
// the system lets us, out of swap.
func newBuffer(size int) *buffer {
	b, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return &buffer{b: make([]byte, size)}
	}
	_ = unix.Madvise(b, unix.MADV_DONTDUMP) // fails on old kernels; Harden prevents core files anyway
	unmap := func() { _ = unix.Munmap(b) }  // which unlocks the pages too
	return &buffer{b: b, unmap: unmap, locked: unix.Mlock(b) == nil}
}

// Harden disables core files for this process, and keeps other processes of the same user from reading its memory. Call
// it once at the start of a node or keeper. An error says what could not be done, and deserves only a warning.
func Harden() error {
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		return fmt.Errorf("keeper: core files stay possible: %w", err)
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("keeper: memory stays readable to the same user: %w", err)
	}
	return nil
}
