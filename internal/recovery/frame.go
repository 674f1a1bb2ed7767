package recovery

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/base/crypt"
)

// A frame is a length in 4 bytes, big-endian, and that many bytes. The protocol and backups consist of frames.
const (
	lengthSize = 4

	maxRequest = 4 << 10
	maxReport  = 64 << 20
	maxHeader  = 16 << 20 // of a backup
	maxFrame   = 1 << 20  // all others
)

// writeFrame writes b as a frame, in a single call of w.Write.
func writeFrame(w io.Writer, b []byte) error {
	frame := make([]byte, 0, lengthSize+len(b))
	frame = binary.BigEndian.AppendUint32(frame, uint32(len(b)))
	_, err := w.Write(append(frame, b...))
	return err
}

// readFrame reads one frame of at most limit bytes.
func readFrame(r io.Reader, limit uint32) ([]byte, error) {
	var length [lengthSize]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(length[:])
	if size > limit {
		return nil, fmt.Errorf("recovery: a frame of %d bytes is too long", size)
	}
	b := make([]byte, size)
	_, err := io.ReadFull(r, b)
	return b, err
}

// writeJSON writes v as a frame. v must be of a type that always encodes.
func writeJSON(w io.Writer, v any) error {
	return writeFrame(w, crypt.Must(json.Marshal(v)))
}

// maxJSONElements bounds the elements of all lists in a JSON frame, since a short element takes many times its size in
// memory. A report has up to about 40,000 for staged changes, and 34 for each partition.
const maxJSONElements = 1 << 18

// decodeJSON decodes JSON that may be hostile. It drops the error of the decoder, which can quote all of b.
func decodeJSON(b []byte, v any) error {
	if bytes.Count(b, []byte(",")) > maxJSONElements || json.Unmarshal(b, v) != nil {
		return errors.New("what it tells cannot be read, or is more than a node has")
	}
	return nil
}

// readMessage reads a frame into m. It discards unknown fields: no checksum covers them, and nodes would refuse a
// record that has them.
func readMessage(r io.Reader, m proto.Message) error {
	b, err := readFrame(r, maxFrame)
	if err != nil {
		return err
	}
	return proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(b, m)
}
