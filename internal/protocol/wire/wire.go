// Package wire has the messages between nodes, in wire.proto; `make generate`
// makes their Go code. Encode and decode them with Marshal and Unmarshal.
package wire

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dsvault/dsv/internal/base/hook"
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
const once = 64

// Unmarshal decodes a message that may be hostile into an empty one. If repeated
// is not 0, it is how many elements the repeated fields may have together; more
// are refused before anything is allocated for them. The message has no part of
// b: a secret is in both. Fields that it does not know are dropped, so that nobody
// keeps them.
func Unmarshal(b []byte, m proto.Message, repeated int) error {
	hook.MessageReceived(b, m)
	if repeated > 0 && !Few(b, m, repeated) || (proto.UnmarshalOptions{Merge: true, DiscardUnknown: true}).Unmarshal(b, m) != nil {
		return ErrMalformed
	}
	return nil
}

// Few reports whether b, a message of the type of m, has no more elements than that in all its repeated fields, at any
// depth. Empty ones take some seventy times their bytes in memory. Each byte of packed numbers counts as one.
func Few(b []byte, m proto.Message, repeated int) bool {
	return left(b, m.ProtoReflect().Descriptor(), repeated) >= 0
}

// left returns how many of most elements a message leaves, or a negative number. No message of DSV contains its own type.
func left(b []byte, of protoreflect.MessageDescriptor, most int) int {
	for single := 0; len(b) > 0 && most >= 0; {
		number, kind, n := protowire.ConsumeField(b)
		if n < 0 || single == once {
			return -1
		}
		f := of.Fields().ByNumber(number)
		if f != nil && f.IsList() {
			most--
		} else {
			single++
		}
		if _, _, tag := protowire.ConsumeTag(b); f != nil && kind == protowire.BytesType {
			if inner, _ := protowire.ConsumeBytes(b[tag:]); f.Message() != nil {
				most = left(inner, f.Message(), most)
			} else if f.IsPacked() {
				most -= len(inner)
			}
		}
		b = b[n:]
	}
	return most
}
