//go:build unix && (!linux || race)

package dial

import "syscall"

// Other systems have no stable system calls, and the race detector learns the order of events from these functions.
func read(fd int, b []byte) (int, error)  { return syscall.Read(fd, b) }
func write(fd int, b []byte) (int, error) { return syscall.Write(fd, b) }
