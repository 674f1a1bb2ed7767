//go:build unix && (!linux || race)

package dial

import "syscall"

// Other systems have no stable system call numbers, and the race detector needs these functions to learn the order of events.
func read(fd int, b []byte) (int, error)  { return syscall.Read(fd, b) }
func write(fd int, b []byte) (int, error) { return syscall.Write(fd, b) }
