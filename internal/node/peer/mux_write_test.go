package peer

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/synctest"
)

// narrowSocket takes a few bytes at once, and then nothing without waiting.
type narrowSocket struct {
	room  int
	taken []byte
}

func (s *narrowSocket) TryWrite(b []byte) (int, error) {
	n := min(len(b), s.room-len(s.taken))
	s.taken = append(s.taken, b[:n]...)
	return n, nil
}

// A goroutine that writes its own frame does not wait for a peer that reads nothing, and the writer sends the rest.
func TestALoneFrameIntoAFullSocket(t *testing.T) {
	for _, frames := range []uint64{2, 10} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			socket := &narrowSocket{room: lengthSize + frameOverhead + 5}
			box := &outbox{Conn: near, socket: socket}
			m := newMux(&Pool{ctx: t.Context(), maxQueued: 1 << 20}, &remote{}, nil, link{nc: box, raw: near, outbox: box})
			go m.writeLoop()
			defer m.fail(errClosed)
			var want []byte
			for id := range frames {
				m.sendControl(framePing, id, nil)
				want = appendHeader(want, framePing, id, 0)
			}
			rest := make([]byte, len(want)-socket.room)
			_, err := io.ReadFull(far, rest)
			if got := append(socket.taken, rest...); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%x came (%v), want %x", got, err, want)
			}
		})
	}
}

func TestTheOutboxIsBounded(t *testing.T) {
	box := &outbox{buffering: true}
	for range 2 * maxOutbox / 1000 {
		if _, err := box.Write(make([]byte, 1000)); err == errFlooded {
			return
		}
	}
	t.Errorf("it holds %d bytes", len(box.tlsRecords))
}
