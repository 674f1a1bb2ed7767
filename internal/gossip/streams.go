package gossip

import (
	"errors"
	"net"
	"sync"

	"github.com/hashicorp/memberlist"

	"github.com/dsvault/dsv/internal/crowd"
)

// Limits of the connections that others make. A member needs one every now and then.
const (
	maxStreams = 16      // at a time
	maxStream  = 1 << 20 // bytes that come over one; a list of 255 members has less than half of it
)

// transport wraps memberlist's transport, which by itself accepts unlimited connections from anybody.
type transport struct {
	*memberlist.NetTransport
	streams chan net.Conn
	crowd   crowd.Crowd

	end             sync.Once
	closing, closed chan struct{}
}

// listen opens the port of mc.
func (g *Gossip) listen(mc *memberlist.Config) error {
	n, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{BindAddrs: []string{mc.BindAddr}, BindPort: mc.BindPort, Logger: mc.Logger})
	if err != nil {
		return err
	}
	t := &transport{NetTransport: n, streams: make(chan net.Conn), closing: make(chan struct{}), closed: make(chan struct{})}
	if mc.Transport = t; mc.BindPort == 0 {
		mc.BindPort = n.GetAutoBindPort()
		mc.AdvertisePort = mc.BindPort
	}
	g.wg.Go(t.admit)
	return nil
}

func (t *transport) admit() {
	for {
		select {
		case conn := <-t.NetTransport.StreamCh():
			from, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
			t.crowd.Enter(conn, from, maxStreams)
			select {
			case t.streams <- &stream{conn, &t.crowd, maxStream}:
			case <-t.closing:
				_ = conn.Close()
			}
		case <-t.closed:
			return
		}
	}
}

func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown closes the port. Until that is done, admit takes what still comes: memberlist
// waits for it.
func (t *transport) Shutdown() (err error) {
	t.end.Do(func() {
		close(t.closing)
		err = t.NetTransport.Shutdown()
		close(t.closed)
	})
	return err
}

// stream leaves the crowd when it is closed.
type stream struct {
	net.Conn
	crowd *crowd.Crowd
	left  int // bytes
}

var errLong = errors.New("more than a member says")

func (s *stream) Read(b []byte) (int, error) {
	if s.left == 0 {
		return 0, errLong
	}
	n, err := s.Conn.Read(b[:min(len(b), s.left)])
	s.left -= n
	return n, err
}

func (s *stream) Close() error {
	s.crowd.Leave(s.Conn)
	return s.Conn.Close()
}
