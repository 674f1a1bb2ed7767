package limit

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
)

// Conns is a bounded set of open connections. The zero value is empty, and safe for concurrent use.
type Conns struct {
	mu    sync.Mutex
	list  []net.Conn // the oldest first
	from  []string   // the origin of each connection in list
	count Quota      // connections by origin; guarded by mu
}

// Add adds a connection. If the set then has more than capacity, Add closes the oldest connection of the origin that
// has the most. IPv6 addresses of one /64 are one origin, as one machine often has them all.
func (c *Conns) Add(conn net.Conn, from string, capacity int) {
	if ip, err := netip.ParseAddr(from); err == nil && ip.Unmap().Is6() {
		from = netip.PrefixFrom(ip, 64).Masked().String()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = append(c.list, conn)
	c.from = append(c.from, from)
	c.count.add(from, 1)
	if len(c.list) <= capacity {
		return
	}
	most := slices.Max(slices.Collect(maps.Values(c.count.byCaller)))
	victim := slices.IndexFunc(c.from, func(origin string) bool { return c.count.byCaller[origin] == most })
	if tcp, ok := c.list[victim].(interface{ SetLinger(int) error }); ok {
		_ = tcp.SetLinger(0) // Otherwise the kernel keeps what the client has not read.
	}
	_ = c.removeAt(victim).Close()
}

// AddByHost is Add for an unauthenticated client, whose origin is its remote host.
func (c *Conns) AddByHost(conn net.Conn, capacity int) {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	c.Add(conn, host, capacity)
}

// Remove removes a connection without closing it, and reports whether it was in the set.
func (c *Conns) Remove(conn net.Conn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.list, conn)
	if i >= 0 {
		c.removeAt(i)
	}
	return i >= 0
}

func (c *Conns) removeAt(i int) net.Conn {
	conn := c.list[i]
	c.count.add(c.from[i], -1)
	c.list = slices.Delete(c.list, i, i+1)
	c.from = slices.Delete(c.from, i, i+1)
	return conn
}
