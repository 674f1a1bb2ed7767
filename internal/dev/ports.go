package dev

import (
	"errors"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strconv"
	"syscall"
)

// FreePorts returns n ports from 10000 to 27999 that it could Claim. They
// lie below the range from which the kernel takes the ports of outgoing connections (32768 on,
// by default). In that range an outgoing connection could take a port before its listener starts.
func FreePorts(n int) ([]int, error) {
	const first, last = 10000, 28000
	out := make([]int, 0, n)
	for range 100 * n {
		p := first + rand.IntN(last-first)
		if slices.Contains(out, p) || !Claim(p) {
			continue
		}
		if out = append(out, p); len(out) == n {
			return out, nil
		}
	}
	return nil, errors.New("no free ports")
}

// Claim reports whether one can listen on a port, on every address, by TCP and by UDP. On Linux no other
// Claim gets that port while this process runs, also while nothing listens there: a socket in the abstract
// namespace holds its name.
func Claim(port int) bool {
	if runtime.GOOS == "linux" {
		fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_DGRAM, 0)
		if err != nil {
			return false
		}
		if syscall.CloseOnExec(fd); syscall.Bind(fd, &syscall.SockaddrUnix{Name: "@dsv-port-" + strconv.Itoa(port)}) != nil {
			_ = syscall.Close(fd)
			return false
		}
	}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{Port: port})
	if err != nil {
		return false
	}
	u, err := net.ListenUDP("udp", &net.UDPAddr{Port: port})
	if err == nil {
		err = u.Close()
	}
	return l.Close() == nil && err == nil
}
