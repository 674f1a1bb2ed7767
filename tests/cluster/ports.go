package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"

	"github.com/dsvault/dsv/internal/dev"
)

// Blocks of ports lie above the single ones, so that they never meet.
const (
	firstBlock = 28000
	lastPort   = 32700
)

// freeBlock is the first of n ports in a row that nobody listens on now.
func freeBlock(n int) (int, error) {
	for range 100 {
		base := (firstBlock + rand.IntN(lastPort-firstBlock-n)) / 10 * 10
		ok := true
		for p := base; ok && p < base+n; p++ {
			ok = dev.Free(p)
		}
		if ok {
			return base, nil
		}
	}
	return 0, errors.New("no block of free ports")
}

// FreePorts returns ports that no other test gets while this process runs, also while the node that
// has one is down. A socket in Linux's abstract namespace holds each claim.
func FreePorts(n int) (ports []int, err error) {
	for len(ports) < n {
		free, err := dev.FreePorts(1)
		if err != nil {
			return nil, err
		}
		fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, 0)
		if err != nil {
			return nil, err
		}
		if err = syscall.Bind(fd, &syscall.SockaddrUnix{Name: fmt.Sprint("@dsv-test-port-", free[0])}); err == nil {
			ports = append(ports, free[0])
		} else if _ = syscall.Close(fd); !errors.Is(err, syscall.EADDRINUSE) {
			return nil, err
		}
	}
	return ports, nil
}
