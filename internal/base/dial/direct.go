package dial

import (
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"syscall"
)

// Direct returns a TCP connection whose reads and writes do not announce their system calls to Go's scheduler, which is
// safe because a socket of package net never blocks. In a process that was idle, each announced call wakes the
// runtime's monitor thread, and that costs more than the call. Any other kind of connection is returned as it is.
func Direct(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok || runtime.GOOS == "windows" {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	c := &directConn{TCPConn: tcp}
	c.in.init("read", read, raw.Read)
	c.out.init("write", write, raw.Write)
	return c
}

// TryWriter is implemented by the connections that Direct makes of TCP connections.
type TryWriter interface {
	// TryWrite writes as much as the socket takes at once, which may be nothing. No Write may run meanwhile.
	TryWrite(b []byte) (int, error)
}

// maxTransfer keeps a system call short, since the garbage collector has to wait for it.
const maxTransfer = 256 << 10

type directConn struct {
	*net.TCPConn
	in, out direction
}

// direction holds the arguments and results of a system call, so that none of them is allocated.
type direction struct {
	name    string
	syscall func(fd int, b []byte) (int, error)
	poll    func(attempt func(fd uintptr) (done bool)) error
	attempt func(fd uintptr) (done bool)

	mu    sync.Mutex
	buf   []byte
	wait  bool
	n     int
	errno error
}

func (d *direction) init(name string, call func(int, []byte) (int, error), poll func(func(uintptr) bool) error) {
	d.name = name
	d.syscall = call
	d.poll = poll
	d.attempt = d.call
}

func (d *direction) call(fd uintptr) (done bool) {
	for {
		d.n, d.errno = d.syscall(int(fd), d.buf)
		if d.errno != syscall.EINTR {
			return d.errno != syscall.EAGAIN || !d.wait
		}
	}
}

// transfer reads or writes once, and returns the errors that package net would. The caller holds d.mu.
func (c *directConn) transfer(d *direction, b []byte, wait bool) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	d.buf = b[:min(len(b), maxTransfer)]
	d.wait = wait
	err := d.poll(d.attempt)
	d.buf = nil
	switch {
	case err != nil:
		if failure, ok := errors.AsType[*net.OpError](err); ok {
			failure.Op = d.name
		}
		return 0, err
	case d.errno == nil:
		return d.n, nil
	case d.errno == syscall.EAGAIN:
		return 0, nil
	}
	cause := os.NewSyscallError(d.name, d.errno)
	return 0, &net.OpError{Op: d.name, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: cause}
}

func (c *directConn) Read(b []byte) (int, error) {
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	n, err := c.transfer(&c.in, b, true)
	if n == 0 && err == nil && len(b) > 0 {
		return 0, io.EOF
	}
	return n, err
}

func (c *directConn) Write(b []byte) (written int, err error) {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	for written < len(b) && err == nil {
		var n int
		n, err = c.transfer(&c.out, b[written:], true)
		written += n
	}
	return written, err
}

// TryWrite implements TryWriter.
func (c *directConn) TryWrite(b []byte) (int, error) {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	return c.transfer(&c.out, b, false)
}
