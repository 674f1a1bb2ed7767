package commitlog

import (
	"context"
	"io"
	"net"
	"syscall"
	"testing"
)

func TestCauseOfAFailedConnection(t *testing.T) {
	for _, c := range []struct {
		err  error
		want Cause
	}{
		{&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}, BrokerRefuses},
		{&net.OpError{Op: "dial", Err: &net.DNSError{IsNotFound: true}}, BrokerUnresolved},
		{&net.OpError{Op: "dial", Err: context.DeadlineExceeded}, BrokerUnresponsive},
		{handshakeError{context.DeadlineExceeded}, BrokerUnresponsive},
		{handshakeError{io.EOF}, BrokerUnresponsive},
		{handshakeError{&net.OpError{Op: "read", Err: syscall.ECONNRESET}}, BrokerUnresponsive},
	} {
		if got := causeOf(c.err); got != c.want {
			t.Errorf("%v has the cause %d, want %d", c.err, got, c.want)
		}
	}
}
