// Package dial opens the TCP connections of nodes and tools, and makes their reads and writes cheap.
package dial

import (
	"context"
	"net"
	"sync"
	"time"
)

// Func opens a connection. Simulations supply their own, and nil uses the real network.
type Func func(ctx context.Context, network, addr string) (net.Conn, error)

var lastResolved sync.Map // the IP address and port that each host:port last resolved to

// TCP connects to host:port. If no name server answers within 300 ms, it uses the address that the name last resolved
// to. A silent name server costs 5 s (resolv.conf(5)), longer than most callers wait, so the lookup continues in the
// background.
func (f Func) TCP(ctx context.Context, addr string) (net.Conn, error) {
	if f != nil {
		return f(ctx, "tcp", addr)
	}
	lookup, done := context.WithTimeout(ctx, 300*time.Millisecond)
	go func(name string) {
		defer done()
		if to, err := net.ResolveTCPAddr("tcp", name); err == nil {
			lastResolved.Store(name, to.String())
		}
	}(addr)
	<-lookup.Done()
	if to, ok := lastResolved.Load(addr); ok && lookup.Err() == context.DeadlineExceeded {
		if conn, err := new(net.Dialer).DialContext(ctx, "tcp", to.(string)); err == nil { // on failure, the name may have other addresses
			return Direct(conn), nil
		}
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	return Direct(conn), err
}
