package keeper

import (
	"crypto/tls"
	"net"
	"net/http"

	"github.com/dsvault/dsv/internal/crowd"
)

// Limits of the connections to a keeper, which keep it within 64 MB.
const (
	maxStrangers = 64       // connections that have not shown a node's certificate yet
	maxVisits    = maxNodes // connections of nodes, which need one each
	maxHello     = 32 << 10 // bytes a stranger may send
	maxRequest   = 4 << 10  // bytes of the head of a request, and of its body
)

// listener gives each stranger its limit.
type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	v := &crowd.Metered{Conn: conn}
	v.Allow(maxHello)
	return v, nil
}

// watch follows the life of every connection. Its first request shows that the
// handshake has ended.
func (s *Server) watch(conn net.Conn, state http.ConnState) {
	c, ok := conn.(*tls.Conn)
	if !ok {
		return // in simulations
	}
	v := c.NetConn().(*crowd.Metered)
	switch state {
	case http.StateNew:
		host, _, _ := net.SplitHostPort(v.RemoteAddr().String())
		s.strangers.Enter(v, host, maxStrangers)
	case http.StateIdle:
		v.Allow(maxRequest)
	case http.StateActive:
		if v.Allow(maxRequest); s.strangers.Leave(v) {
			cs := c.ConnectionState()
			id, _ := s.cfg.Caller(&cs)
			s.nodes.Enter(v, id, maxVisits)
		}
	case http.StateClosed:
		s.strangers.Leave(v)
		s.nodes.Leave(v)
	}
}
