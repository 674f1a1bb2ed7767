package peer

import (
	"net"
	"sync"

	"github.com/dsvault/dsv/internal/base/dial"
)

// outbox is a write buffer between TLS and the socket. After startBuffering, Write only collects the TLS records, so it
// never blocks. That lets any goroutine send a frame: what the socket does not accept at once stays here for the
// connection's writer.
//
// One goroutine at a time may flush. TLS may call Write meanwhile, to answer a message that it has read.
type outbox struct {
	net.Conn
	socket dial.TryWriter

	mu         sync.Mutex
	buffering  bool
	tlsRecords []byte
}

// maxOutbox is reached only by a peer that makes TLS answer again and again, and reads nothing.
const maxOutbox = 4 * chunkSize

// startBuffering is called after the handshake. Until then, Write goes straight to the socket.
func (o *outbox) startBuffering() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.buffering = true
}

func (o *outbox) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.buffering {
		return o.Conn.Write(b)
	}
	if len(o.tlsRecords) > maxOutbox {
		return 0, errFlooded
	}
	o.tlsRecords = append(o.tlsRecords, b...)
	return len(b), nil
}

// flush waits until the socket has taken what was written. A nil outbox has nothing.
func (o *outbox) flush() error {
	if o == nil {
		return nil
	}
	_, err := o.send(o.Conn.Write)
	return err
}

// tryFlush reports whether the socket has taken everything at once. After an error, flush fails too.
func (o *outbox) tryFlush() bool {
	left, err := o.send(o.socket.TryWrite)
	return left == 0 && err == nil
}

func (o *outbox) send(write func([]byte) (int, error)) (left int, err error) {
	o.mu.Lock()
	records := o.tlsRecords
	o.mu.Unlock()
	n, err := write(records)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.tlsRecords = append(o.tlsRecords[:0], o.tlsRecords[n:]...)
	return len(o.tlsRecords), err
}
