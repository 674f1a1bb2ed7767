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
