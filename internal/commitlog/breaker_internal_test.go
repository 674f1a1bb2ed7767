package commitlog

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// slowBroker is an address whose handshakes take a given time, or time out.
type slowBroker struct {
	*breaker
	handshake atomic.Int64
	dialed    atomic.Int32
}

// withSlowBroker runs f with one open connection, which echoes.
func withSlowBroker(t *testing.T, f func(t *testing.T, b *slowBroker, open net.Conn)) {
	synctest.Test(t, func(t *testing.T) {
		b := &slowBroker{}
		b.breaker = newBreaker(t.Context(), func(ctx context.Context, _, _ string) (net.Conn, error) {
			b.dialed.Add(1)
			ctx, cancel := context.WithTimeout(ctx, tlsTimeout)
			defer cancel()
			if !sleep.For(ctx, time.Duration(b.handshake.Load())) {
				return nil, handshakeError{ctx.Err()}
			}
			near, far := net.Pipe()
			go func() { _, _ = io.Copy(far, far) }() // The bubble fails if near is never closed.
			return near, nil
		})
		t.Cleanup(b.wait)
		open, err := b.connect(t.Context(), "tcp", "b1")
		if err != nil {
			t.Fatal(err)
		}
		defer open.Close()
		f(t, b, open)
	})
}

func (b *slowBroker) try(timeout time.Duration) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(b.lifetime, timeout)
	defer cancel()
	began := time.Now()
	conn, err := b.connect(ctx, "tcp", "b1")
	if err == nil {
		_ = conn.Close()
	}
	synctest.Wait()
	return time.Since(began), err
}

func echo(conn net.Conn) error {
	if _, err := conn.Write([]byte{1}); err != nil {
		return err
	}
	_, err := conn.Read(make([]byte, 1))
	return err
}

func TestAFrozenBrokerCostsOneTimeout(t *testing.T) {
	withSlowBroker(t, func(t *testing.T, b *slowBroker, open net.Conn) {
		b.handshake.Store(int64(time.Hour))
		_, _ = b.try(time.Second)
		if took, err := b.try(time.Hour); took != tlsTimeout-time.Second || err == nil {
			t.Errorf("the second dial ended after %v with %v, and not with the first", took, err)
		}
		if echo(open) == nil {
			t.Error("the old connection is still open")
		}
		time.Sleep(tlsTimeout)
		b.dialed.Store(0)
		for range 5 {
			if took, err := b.try(time.Hour); took != 0 || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("a later dial ended after %v with %v", took, err)
			}
		}
		if n := b.dialed.Load(); n != 1 {
			t.Errorf("%d dials run in the background", n)
		}

		b.handshake.Store(0)
		time.Sleep(2 * tlsTimeout)
		_, _ = b.try(time.Hour)
		if _, err := b.try(time.Hour); err != nil {
			t.Errorf("after the broker's return: %v", err)
		}
	})
}

func TestACheckFindsAFrozenBroker(t *testing.T) {
	withSlowBroker(t, func(t *testing.T, b *slowBroker, open net.Conn) {
		for _, handshake := range []time.Duration{time.Second, time.Hour} {
			b.handshake.Store(int64(handshake))
			b.check("b1")
			time.Sleep(tlsTimeout + time.Second)
			if err := echo(open); (err != nil) != (handshake > tlsTimeout) {
				t.Errorf("with a handshake of %v: %v", handshake, err)
			}
		}
	})
}

func TestACallerTimeoutTripsNoBreaker(t *testing.T) {
	withSlowBroker(t, func(t *testing.T, b *slowBroker, open net.Conn) {
		time.Sleep(time.Minute)
		b.handshake.Store(int64(tlsTimeout / 2))
		_, _ = b.try(tlsTimeout / 4)
		_, err := b.try(time.Hour)
		if err := errors.Join(err, echo(open)); err != nil {
			t.Error(err)
		}
	})
}

func TestABrokerThatAnswersTripsNoBreaker(t *testing.T) {
	withSlowBroker(t, func(t *testing.T, b *slowBroker, open net.Conn) {
		b.handshake.Store(int64(time.Hour))
		for range 10 {
			_, _ = b.try(time.Second)
			if err := echo(open); err != nil {
				t.Fatal(err)
			}
		}
	})
}
