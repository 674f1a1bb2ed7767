//go:build !race

package dial

import (
	"syscall"
	"unsafe"
)

// read and write take a socket that does not block, and at least one byte.
func read(fd int, b []byte) (int, error)  { return rawSyscall(syscall.SYS_READ, fd, b) }
func write(fd int, b []byte) (int, error) { return rawSyscall(syscall.SYS_WRITE, fd, b) }

func rawSyscall(trap uintptr, fd int, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(trap, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
