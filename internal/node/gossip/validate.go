package gossip

import (
	"crypto/cipher"
	"encoding/binary"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// Memberlist trusts whoever has the gossip key. It decompresses up to 40 MiB, allocates whatever size a header or a
// field announces, and panics on a message that is empty or of another version. Every node has the key, and so has an
// attacker who has compromised one. So this package decrypts and validates each message before memberlist sees it.
//
// These are the message types, from memberlist's net.go.
const (
	pingType      = 0
	ackType       = 2
	pushPullType  = 6
	compoundType  = 7
	userType      = 8
	compressType  = 9
	encryptedType = 10
	checksumType  = 12
	errorType     = 13
)

// decrypt returns the content of an encrypted message, which consists of the version 1, a nonce and the ciphertext. It
// returns nil for anything else.
func decrypt(key cipher.AEAD, ciphertext, additionalData []byte) []byte {
	n := 1 + key.NonceSize()
	if len(ciphertext) < n || ciphertext[0] != 1 {
		return nil
	}
	content, _ := key.Open(nil, ciphertext[1:n], ciphertext[n:], additionalData)
	return content
}

// safePacket reports whether each message in a packet passes simpleMessage.
func safePacket(m []byte) bool {
	if len(m) >= 5 && m[0] == checksumType {
		m = m[5:]
	}
	if len(m) < 2 || m[0] != compoundType {
		return simpleMessage(m)
	}
	count := int(m[1])
	if len(m) < 2+2*count {
		return false
	}
	for sizes, parts := m[2:2+2*count], m[2+2*count:]; len(sizes) > 0; sizes = sizes[2:] {
		n := int(binary.BigEndian.Uint16(sizes))
		if n > len(parts) || !simpleMessage(parts[:n]) {
			return false
		}
		parts = parts[n:]
	}
	return true
}

// safeStream reports whether the message of a stream has a type that members send, and announces no larger sizes than
// they do.
func safeStream(m []byte) bool {
	if len(m) == 0 {
		return false
	}
	if m[0] != pushPullType {
		return (m[0] == pingType || m[0] == ackType || m[0] == errorType) && simpleMessage(m)
	}
	var head struct{ Nodes, UserStateLen int }
	return validMsgpack(m[1:], 1) && codec.NewDecoderBytes(m[1:], new(codec.MsgpackHandle)).Decode(&head) == nil &&
		head.Nodes >= 0 && head.Nodes <= 1024 && head.UserStateLen <= len(m) && validMsgpack(m[1:], 1+head.Nodes)
}

// simpleMessage reports whether a message is neither compressed nor compound, and contains all the data that it
// announces. The content of a user message is not msgpack, and is not checked.
func simpleMessage(m []byte) bool {
	return len(m) > 0 && m[0] != compressType && m[0] != compoundType && (m[0] == userType || validMsgpack(m[1:], 1))
}

// validMsgpack reports whether b begins with n complete values of the kinds that memberlist writes. See
// https://github.com/msgpack/msgpack/blob/master/spec.md.
func validMsgpack(b []byte, n int) bool {
	for ; n > 0 && len(b) > 0; n-- {
		size := 1 // of the value, without those inside it
		switch kind := b[0]; {
		case kind <= 0x7f, kind >= 0xe0, kind == 0xc0, kind == 0xc2, kind == 0xc3: // small numbers, nil, booleans
		case kind <= 0x8f: // a small map
			n += 2 * int(kind&0x0f)
		case kind <= 0x9f: // a small array
			n += int(kind & 0x0f)
		case kind <= 0xbf: // a short string
			size += int(kind & 0x1f)
		case kind == 0xcc, kind == 0xcd, kind == 0xd0, kind == 0xd1: // short integers
			size += 1 << (kind & 3)
		case (kind == 0xce || kind == 0xd2) && len(b) >= 5 && int64(binary.BigEndian.Uint32(b[1:])) <= time.Now().Unix():
			// A node refutes its death with a higher incarnation number, so a higher one must always be valid. That is
			// why the limit is the clock, which keeps rising.
			size += 4
		case (kind == 0xc4 || kind == 0xd9) && len(b) >= 2: // bytes or a string
			size = 2 + int(b[1])
		case (kind == 0xc5 || kind == 0xda) && len(b) >= 3 && b[1] == 0: // no long ones: memberlist keeps each suspicion for half a minute
			size = 3 + int(b[2])
		default:
			return false
		}
		if size > len(b) {
			return false
		}
		b = b[size:]
	}
	return n == 0
}
