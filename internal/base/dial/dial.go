// Package dial opens the TCP connections of nodes and tools, and makes their reads and writes cheap.
package dial

import (
	"context"
	"net"
	"sync"
	"time"
)

// Func opens a connection. Simulations have their own; nil is the network.
type Func func(ctx context.Context, network, addr string) (net.Conn, error)

var found sync.Map // by host:port: the IP address and port that it last stood for

// TCP connects to host:port. If no name server answers within 300 ms, it uses what the name last stood for.
// A silent one costs 5 s (resolv.conf(5)), which few callers wait; so the search goes on without them.
func (f Func) TCP(ctx context.Context, addr string) (net.Conn, error) {
	if f != nil {
		return f(ctx, "tcp", addr)
	}
	search, answered := context.WithTimeout(ctx, 300*time.Millisecond)
	go func(name string) {
		defer answered()
		if to, err := net.ResolveTCPAddr("tcp", name); err == nil {
			found.Store(name, to.String())
		}
	}(addr)
	<-search.Done()
	if to, ok := found.Load(addr); ok && search.Err() == context.DeadlineExceeded {
		if conn, err := new(net.Dialer).DialContext(ctx, "tcp", to.(string)); err == nil { // else the name may have other addresses
			return Direct(conn), nil
		}
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	return Direct(conn), err
}
