// Package wire has the messages between nodes, in wire.proto; `make generate`
// makes their Go code. Encode and decode them with Marshal and Unmarshal.
package wire

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// ErrMalformed is the cause of every error of Unmarshal.
var ErrMalformed = errors.New("wire: malformed message")

// Marshal encodes a message. All its strings must be UTF-8.
func Marshal(m proto.Message) []byte {
	b, err := proto.Marshal(m)
	if err != nil {
		panic(err) // the one possible error is a string that is not UTF-8
	}
	return b
}

// once are the fields of a message that are not repeated, at most.
const once = 16

// Unmarshal decodes a message that may be hostile into an empty one. If repeated
// is not 0, it is how many elements the repeated fields may have together; more
// are refused before anything is allocated for them. The message has no part of
// b: a secret is in both. Fields that it does not know are dropped, so that nobody
// keeps them.
func Unmarshal(b []byte, m proto.Message, repeated int) error {
	if repeated > 0 && !Few(b, repeated) {
		return ErrMalformed
	}
	if (proto.UnmarshalOptions{Merge: true, DiscardUnknown: true}).Unmarshal(b, m) != nil {
		return ErrMalformed
	}
	return nil
}

// Few reports whether the repeated fields of a message have no more elements than that together.
// Empty ones take some seventy times their bytes in memory.
func Few(b []byte, repeated int) bool {
	left := once + repeated
	for ; len(b) > 0; left-- {
		_, _, n := protowire.ConsumeField(b)
		if n < 0 || left == 0 {
			return false
		}
		b = b[n:]
	}
	return true
}
