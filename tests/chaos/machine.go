package main

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// mtu is large, since each packet costs the router two system calls.
const mtu = 16000

// machine is a network namespace. All that it sends to others comes out of its wire, a TUN device.
type machine struct {
	name string
	wire *os.File
	work chan func()
}

// newMachine makes a namespace that lives as long as its thread, or a process in it.
func newMachine(name string, addr netip.Addr) (*machine, error) {
	m := &machine{name: name, work: make(chan func())}
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		for f := range m.work {
			f()
		}
	}()
	err := m.do(func() (err error) {
		if err = unix.Unshare(unix.CLONE_NEWNET); err == nil {
			m.wire, err = plugIn(addr)
		}
		return err
	})
	if err != nil {
		close(m.work)
		return nil, fmt.Errorf("a network namespace for %s needs root and /dev/net/tun: %w", name, err)
	}
	return m, nil
}

// do runs f on the machine. Sockets and processes that f makes stay there.
func (m *machine) do(f func() error) error {
	done := make(chan error)
	m.work <- func() { done <- f() }
	return <-done
}

func (m *machine) close() {
	_ = m.wire.Close()
	close(m.work)
}

// plugIn gives the namespace of this thread a loopback, and a device with an address in a /24.
// The device goes when the file is closed. See netdevice(7), and tuntap.rst of Linux.
func plugIn(addr netip.Addr) (*os.File, error) {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(socket) }()
	tun, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	set := func(fd int, device string, request uint, fill func(*unix.Ifreq)) error {
		q, err := unix.NewIfreq(device)
		if err != nil {
			return err
		}
		fill(q)
		return unix.IoctlIfreq(fd, request, q)
	}
	up := func(q *unix.Ifreq) { q.SetUint16(unix.IFF_UP) }
	if err := errors.Join(
		set(tun, "wire", unix.TUNSETIFF, func(q *unix.Ifreq) { q.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI) }),
		set(socket, "wire", unix.SIOCSIFADDR, func(q *unix.Ifreq) { _ = q.SetInet4Addr(addr.AsSlice()) }),
		set(socket, "wire", unix.SIOCSIFNETMASK, func(q *unix.Ifreq) { _ = q.SetInet4Addr([]byte{255, 255, 255, 0}) }),
		set(socket, "wire", unix.SIOCSIFMTU, func(q *unix.Ifreq) { q.SetUint32(mtu) }),
		set(socket, "wire", unix.SIOCSIFFLAGS, up),
		set(socket, "lo", unix.SIOCSIFFLAGS, up),
	); err != nil {
		return nil, errors.Join(err, unix.Close(tun))
	}
	return os.NewFile(uintptr(tun), "wire"), nil
}
