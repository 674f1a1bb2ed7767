package dial

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func directPair(t *testing.T) (near, far *directConn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	dialed, err := Func(nil).TCP(t.Context(), listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dialed.Close() })
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = accepted.Close() })
	return dialed.(*directConn), Direct(accepted).(*directConn)
}

func TestDirectWritesPastAFullSocket(t *testing.T) {
	near, far := directPair(t)
	_ = near.SetWriteBuffer(128 << 10)
	sent := make([]byte, 8<<20)
	_, _ = rand.Read(sent)
	rest := sent
	for n := 1; n > 0; rest = rest[n:] {
		var err error
		if n, err = near.TryWrite(rest); err != nil {
			t.Fatal(err)
		}
	}
	if len(rest) == 0 {
		t.Fatal("the socket never filled")
	}
	go func() {
		_, _ = near.Write(rest)
		_ = near.Close()
	}()
	if got, err := io.ReadAll(far); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes came, or others: %v", len(got), len(sent), err)
	}
}

func TestDirectHasTheErrorsOfPackageNet(t *testing.T) {
	for want, cause := range map[error]func(near, far *directConn) error{
		os.ErrDeadlineExceeded: func(near, _ *directConn) error { return near.SetDeadline(time.Now().Add(time.Millisecond)) },
		net.ErrClosed:          func(near, _ *directConn) error { return near.Close() },
		syscall.ECONNRESET:     func(_, far *directConn) error { return errors.Join(far.SetLinger(0), far.Close()) },
	} {
		near, far := directPair(t)
		if err := cause(near, far); err != nil {
			t.Fatal(err)
		}
		n, err := near.Read(make([]byte, 1))
		if failure, ok := err.(*net.OpError); n != 0 || !ok || failure.Op != "read" || !errors.Is(err, want) {
			t.Errorf("%d bytes and %v, want %v", n, err, want)
		}
	}
}

// Whatever the sizes of the calls, a direct connection and one of package net get each other's bytes, and then EOF.
func FuzzDirectIsPackageNet(f *testing.F) {
	f.Add([]byte{}, uint32(0), uint16(0), true)
	f.Add([]byte{0, 1, 2, 255}, uint32(1000), uint16(6), true)
	f.Add([]byte{255, 254}, uint32(3*maxTransfer), uint16(65535), true)
	f.Add([]byte{255, 0, 7}, uint32(3*maxTransfer), uint16(4096), false)
	f.Fuzz(func(t *testing.T, cuts []byte, size uint32, buffer uint16, directWrites bool) {
		near, far := directPair(t)
		var from, to net.Conn = near.TCPConn, far
		if directWrites {
			from, to = near, far.TCPConn
		}
		sent := make([]byte, size%(4*maxTransfer))
		_, _ = rand.Read(sent)
		done := make(chan error, 1)
		go func() { done <- errors.Join(writeInPieces(from, sent, cuts), from.Close()) }()
		var got bytes.Buffer
		_, err := io.CopyBuffer(struct{ io.Writer }{&got}, struct{ io.Reader }{to}, make([]byte, int(buffer)+1))
		if err := errors.Join(err, <-done); err != nil || !bytes.Equal(got.Bytes(), sent) {
			t.Errorf("%d of %d bytes came, or others: %v", got.Len(), len(sent), err)
		}
	})
}

// writeInPieces writes a piece of b for each cut, and then the rest. An odd cut takes TryWrite, if conn has that.
func writeInPieces(conn net.Conn, b, cuts []byte) error {
	for _, cut := range cuts {
		write := conn.Write
		if w, ok := conn.(TryWriter); ok && cut%2 == 1 {
			write = w.TryWrite
		}
		n, err := write(b[:min(len(b), int(cut)*int(cut))])
		if err != nil {
			return err
		}
		b = b[n:]
	}
	_, err := conn.Write(b)
	return err
}
