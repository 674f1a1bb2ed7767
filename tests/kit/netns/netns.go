// Package netns makes test machines of network namespaces, whose packets the test itself routes. The namespaces have
// no names and no way out, and end with the test.
package netns

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// MTU is large, since each packet costs the router two system calls.
const MTU = 16000

// Machine is a network namespace. All that it sends to others comes out of its wire, a TUN device.
type Machine struct {
	Name string
	Wire *os.File
	work chan func()
}

// RunSelf runs this program again in a new network namespace, with one more variable, given as NAME=VALUE.
func RunSelf(ctx context.Context, variable string, args ...string) error {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	cmd.Env = append(os.Environ(), variable)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGTERM}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("network namespaces need root: %w", err)
	}
	return cmd.Wait()
}

// New makes a namespace that lives as long as its thread, or a process in it.
func New(name string, addr netip.Addr) (*Machine, error) {
	m := &Machine{Name: name, work: make(chan func())}
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		for f := range m.work {
			f()
		}
	}()
	err := m.Do(func() (err error) {
		if err = unix.Unshare(unix.CLONE_NEWNET); err == nil {
			m.Wire, err = PlugIn(addr)
		}
		return err
	})
	if err != nil {
		close(m.work)
		return nil, fmt.Errorf("a network namespace for %s needs root and /dev/net/tun: %w", name, err)
	}
	return m, nil
}

// Check returns why this process cannot make machines, or nil.
func Check() error {
	m, err := New("a test machine", hostAddress(0))
	if err == nil {
		m.Close()
	}
	return err
}

// Do runs f on the machine. Sockets and processes that f makes stay there.
func (m *Machine) Do(f func() error) error {
	done := make(chan error)
	m.work <- func() { done <- f() }
	return <-done
}

// Close unplugs the machine, and ends its thread.
func (m *Machine) Close() {
	_ = m.Wire.Close()
	if m.work != nil { // The namespace of this process has only a wire.
		close(m.work)
	}
}

// PlugIn gives the namespace of this thread a loopback, and a device with an address in a /24.
// The device goes when the file is closed. See netdevice(7), and tuntap.rst of Linux.
func PlugIn(addr netip.Addr) (*os.File, error) {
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
		set(socket, "wire", unix.SIOCSIFMTU, func(q *unix.Ifreq) { q.SetUint32(MTU) }),
		set(socket, "wire", unix.SIOCSIFFLAGS, up),
		set(socket, "lo", unix.SIOCSIFFLAGS, up),
	); err != nil {
		return nil, errors.Join(err, unix.Close(tun))
	}
	return os.NewFile(uintptr(tun), "wire"), nil
}
