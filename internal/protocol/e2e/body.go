package e2e

import (
	"bytes"
	"encoding/binary"
	"encoding/json"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta"
)

// MediaType is the content type of a body that consists of parts. The first part is a message in JSON. The client
// compares only that part between the holders' responses.
const MediaType = "application/vnd.dsv.parts"

// Limits of a request.
const (
	MaxReadQueries = meta.MaxChecks                       // secrets of one read
	MaxGets        = 64                                   // secrets of a read with labels
	MaxBody        = meta.MaxRecord + 2*dsv.MaxBatchBytes // bytes

	maxParts    = 2 + MaxReadQueries
	maxElements = 1 << 15 // of all lists and objects in a message
	lengthSize  = 4
)

// ErrMalformed refuses a body.
var ErrMalformed = dsv.Invalid("body", "is no message of the end-to-end protocol, or has too many elements")

// Join returns a body that has each part preceded by its length.
func Join(parts ...[]byte) []byte {
	size := 0
	for _, part := range parts {
		size += lengthSize + len(part)
	}
	body := make([]byte, 0, size) // Growing it would leave a copy that nobody wipes.
	for _, part := range parts {
		body = binary.BigEndian.AppendUint32(body, uint32(len(part)))
		body = append(body, part...)
	}
	return body
}

// Split returns the parts of a body, of which there is at least one. They share its bytes.
func Split(body []byte) (parts [][]byte, _ error) {
	for len(parts) == 0 || len(body) > 0 {
		if len(body) < lengthSize || len(parts) == maxParts {
			return nil, ErrMalformed
		}
		size := binary.BigEndian.Uint32(body)
		body = body[lengthSize:]
		if uint64(size) > uint64(len(body)) {
			return nil, ErrMalformed
		}
		parts = append(parts, body[:size:size])
		body = body[size:]
	}
	return parts, nil
}

// Encode returns the body of a message and further parts.
func Encode(message any, parts ...[]byte) []byte {
	first := crypt.Must(json.Marshal(message)) // The messages of this package always encode.
	return Join(append([][]byte{first}, parts...)...)
}

// Decode reads a message that may be hostile. It counts the elements first, since an empty one takes many times its
// bytes in memory.
func Decode(part []byte, message any) error {
	if bytes.Count(part, []byte(",")) > maxElements || json.Unmarshal(part, message) != nil {
		return ErrMalformed
	}
	return nil
}
