package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"
)

type frameType byte

const (
	frameHello    frameType = 1
	framePing     frameType = 2
	framePong     frameType = 3
	frameRequest  frameType = 4
	frameResponse frameType = 5
	frameError    frameType = 6
)

const (
	lengthSize        = 4
	frameOverhead     = 9 // type and id, counted by the length
	requestHeaderSize = 5 // kind and time left
	maxHello          = 1024
)

// errFrame is the cause of a connection ended for a malformed frame.
var errFrame = errors.New("peer: malformed frame")

type header struct {
	typ  frameType
	id   uint64
	size int // of the payload
}

// readHeader reads the fixed part of a frame of at most max bytes (length
// field not counted).
func readHeader(r io.Reader, scratch *[lengthSize + frameOverhead]byte, max int) (header, error) {
	b := scratch[:]
	if _, err := io.ReadFull(r, b); err != nil {
		return header{}, err
	}
	n := binary.BigEndian.Uint32(b)
	if n < frameOverhead || uint64(n) > uint64(max) {
		return header{}, fmt.Errorf("%w: length %d, allowed are %d to %d", errFrame, n, frameOverhead, max)
	}
	h := header{typ: frameType(b[4]), id: binary.BigEndian.Uint64(b[5:]), size: int(n) - frameOverhead}
	ok := false
	switch h.typ {
	case frameHello:
		ok = h.id == 0
	case framePing, framePong:
		ok = h.size == 0
	case frameRequest:
		ok = h.size >= requestHeaderSize
	case frameResponse, frameError:
		ok = true
	}
	if !ok {
		return h, fmt.Errorf("%w: type %d, id %d, %d bytes", errFrame, h.typ, h.id, h.size)
	}
	return h, nil
}

func appendHeader(b []byte, typ frameType, id uint64, size int) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(frameOverhead+size))
	b = append(b, byte(typ))
	return binary.BigEndian.AppendUint64(b, id)
}

func appendRequest(b []byte, id uint64, kind byte, left time.Duration, body []byte) []byte {
	b = appendHeader(b, frameRequest, id, requestHeaderSize+len(body))
	b = append(b, kind)
	b = binary.BigEndian.AppendUint32(b, timeLeft(left))
	return append(b, body...)
}

// timeLeft rounds up to a millisecond; 0 is no limit.
func timeLeft(d time.Duration) uint32 {
	if d <= 0 {
		return 0
	}
	return uint32(min((d-1)/time.Millisecond+1, 1<<32-1))
}

// splitRequest splits the payload of a request, which has at least requestHeaderSize bytes.
func splitRequest(p []byte) (kind byte, left time.Duration, body []byte) {
	return p[0], time.Duration(binary.BigEndian.Uint32(p[1:])) * time.Millisecond, p[requestHeaderSize:]
}
