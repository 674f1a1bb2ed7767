package gossip

import (
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/dsvault/dsv/internal/crowd"
)

// Limits of the connections that others make. A member needs one every now and then.
const (
	maxStreams = 16      // at a time
	maxStream  = 1 << 20 // bytes that come over one; a list of 255 members has less than half of it
)

// How a member begins what it sends, in memberlist's format: a packet with the version, a stream with the type,
// the length in 4 bytes and the version. Memberlist does not authenticate the version, and panics if anybody sends
// it a sealed message again as version 0, or one that is empty.
const (
	sealedType    = 10
	sealedVersion = 1
	sealedEmpty   = 1 + 12 + 16 // bytes of version, nonce and tag
)

// transport wraps memberlist's transport, which by itself accepts unlimited connections and any bytes from anybody.
type transport struct {
	*memberlist.NetTransport
	streams chan net.Conn
	packets chan *memberlist.Packet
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
	t := &transport{NetTransport: n, streams: make(chan net.Conn), packets: make(chan *memberlist.Packet), closing: make(chan struct{}), closed: make(chan struct{})}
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
			case t.streams <- &stream{Conn: conn, crowd: &t.crowd, left: maxStream}:
			case <-t.closing:
				_ = conn.Close()
			}
		case p := <-t.NetTransport.PacketCh():
			if len(p.Buf) == 0 || p.Buf[0] != sealedVersion {
				continue
			}
			select {
			case t.packets <- p:
			case <-t.closing:
			}
		case <-t.closed:
			return
		}
	}
}

func (t *transport) StreamCh() <-chan net.Conn           { return t.streams }
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// DialAddressTimeout makes all connections of memberlist. Anybody may answer them.
func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	conn, err := t.NetTransport.DialAddressTimeout(a, timeout)
	if err != nil {
		return nil, err
	}
	return &stream{Conn: conn, crowd: &t.crowd, left: maxStream}, nil
}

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

// stream carries one message each way. It leaves the crowd when it is closed.
type stream struct {
	net.Conn
	crowd *crowd.Crowd
	left  int    // bytes
	head  []byte // the first six
}

var errForeign = errors.New("no member says this")

func (s *stream) Read(b []byte) (int, error) {
	if s.left == 0 {
		return 0, errForeign
	}
	n, err := s.Conn.Read(b[:min(len(b), s.left)])
	s.left -= n
	s.head = append(s.head, b[:min(n, 6-len(s.head))]...)
	if h := s.head; len(h) == 6 && (h[0] != sealedType || binary.BigEndian.Uint32(h[1:]) <= sealedEmpty || h[5] != sealedVersion) {
		return 0, errForeign
	}
	return n, err
}

func (s *stream) Close() error {
	s.crowd.Leave(s.Conn)
	return s.Conn.Close()
}
