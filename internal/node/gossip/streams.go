package gossip

import (
	"bytes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/limit"
)

// These limit incoming connections. A member needs one only now and then.
const (
	maxStreams = 16        // at a time
	maxStream  = 128 << 10 // bytes that come over one; a list of 255 members has less than half of it
)

// transport wraps memberlist's transport, which by itself accepts unlimited connections and any bytes from anybody.
type transport struct {
	*memberlist.NetTransport
	streams chan net.Conn
	packets chan *memberlist.Packet
	conns   limit.Conns
	key     cipher.AEAD

	shutdownOnce    sync.Once
	closing, closed chan struct{}
}

// listen opens the port of mc.
func (g *Gossip) listen(mc *memberlist.Config) error {
	n, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{BindAddrs: []string{mc.BindAddr}, BindPort: mc.BindPort, Logger: mc.Logger})
	if err != nil {
		return err
	}
	mc.Transport = &transport{NetTransport: n, key: crypt.GCM(mc.SecretKey), streams: make(chan net.Conn), packets: make(chan *memberlist.Packet), closing: make(chan struct{}), closed: make(chan struct{})}
	return nil
}

func (t *transport) forward() {
	for {
		select {
		case conn := <-t.NetTransport.StreamCh():
			t.conns.AddByHost(conn, maxStreams)
			select {
			case t.streams <- &stream{Conn: conn, transport: t}:
			case <-t.closing:
				_ = conn.Close()
			}
		case p := <-t.NetTransport.PacketCh():
			if !safePacket(decrypt(t.key, p.Buf, nil)) {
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
	return &stream{Conn: conn, transport: t}, nil
}

// Shutdown closes the port. Until that is done, forward keeps draining what arrives, because memberlist waits for that.
func (t *transport) Shutdown() (err error) {
	t.shutdownOnce.Do(func() {
		close(t.closing)
		err = t.NetTransport.Shutdown()
		close(t.closed)
	})
	return err
}

// stream carries one message each way. Close removes it from transport.conns.
type stream struct {
	net.Conn
	transport *transport
	message   *bytes.Reader // nil until all of it has come
}

var errInvalidMessage = errors.New("no member says this")

// Read gives memberlist nothing before the whole message has passed safeStream.
func (s *stream) Read(b []byte) (int, error) {
	if s.message == nil {
		s.message = bytes.NewReader(nil)
		var m bytes.Buffer // grows as it comes
		if _, err := io.CopyN(&m, s.Conn, 5); err != nil {
			return 0, err
		}
		size := binary.BigEndian.Uint32(m.Bytes()[1:])
		if m.Bytes()[0] != encryptedType || size > maxStream {
			return 0, errInvalidMessage
		}
		if _, err := io.CopyN(&m, s.Conn, int64(size)); err != nil {
			return 0, err
		}
		if !safeStream(decrypt(s.transport.key, m.Bytes()[5:], m.Bytes()[:5])) {
			return 0, errInvalidMessage
		}
		s.message.Reset(m.Bytes())
	}
	return s.message.Read(b)
}

func (s *stream) Close() error {
	s.transport.conns.Remove(s.Conn)
	return s.Conn.Close()
}
