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
		{&net.OpError{Op: "dial", Err: &net.DNSError{IsNotFound: true}}, BrokerUnnamed},
		{&net.OpError{Op: "dial", Err: context.DeadlineExceeded}, BrokerSilent},
		{handshakeError{context.DeadlineExceeded}, BrokerSilent},
		{handshakeError{io.EOF}, BrokerSilent},
		{handshakeError{&net.OpError{Op: "read", Err: syscall.ECONNRESET}}, BrokerSilent},
	} {
		if got := causeOf(c.err); got != c.want {
			t.Errorf("%v has the cause %d, want %d", c.err, got, c.want)
		}
	}
}
