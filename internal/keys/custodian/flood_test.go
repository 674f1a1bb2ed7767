package custodian

import (
	"io"
	"net"
	"testing"

	"github.com/dsvault/dsv/tests/kit/need"
)

// An unauthenticated client that opens endless connections does not close that of a slow custodian.
func TestAFloodClosesNoOtherConnection(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	g := &Gate{File: t.TempDir()}
	served := make(chan struct{})
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go g.Serve(c)
			served <- struct{}{}
		}
	}()
	call := func(from net.IP) net.Conn {
		c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: from}}).DialContext(t.Context(), "tcp", l.Addr().String())
		if err != nil {
			need.Missing(t, "a second loopback address: %v", err)
		}
		t.Cleanup(func() { _ = c.Close() })
		<-served
		return c
	}
	slowClient := call(net.IPv4(127, 0, 0, 1))
	for range 3 * maxConns {
		call(net.IPv4(127, 0, 0, 2))
	}
	if _, err := slowClient.Write(make([]byte, idSize+shareSize)); err != nil {
		t.Fatal(err)
	}
	if answer, err := io.ReadAll(slowClient); len(answer) == 0 {
		t.Errorf("the person got no answer: %v", err)
	}
}
