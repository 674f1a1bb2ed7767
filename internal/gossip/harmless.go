package gossip

import (
	"crypto/cipher"
	"encoding/binary"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// Memberlist trusts whoever has the key. It unpacks what is compressed to 40 MiB, allocates what a header
// announces, and panics on a message that is empty or of another version. Every node has the key, and so has the
// thief of one. So messages are opened here first. These are their types, from memberlist's net.go.
const (
	pingType     = 0
	ackType      = 2
	pushPullType = 6
	compoundType = 7
	compressType = 9
	sealedType   = 10
	checksumType = 12
	errorType    = 13
)

// open returns the content of a sealed message: version 1, nonce, ciphertext. It is nil for anything else.
func open(key cipher.AEAD, sealed, head []byte) []byte {
	n := 1 + key.NonceSize()
	if len(sealed) < n || sealed[0] != 1 {
		return nil
	}
	plain, _ := key.Open(nil, sealed[1:n], sealed[n:], head)
	return plain
}

// harmlessPacket reports whether nothing in a packet is compressed.
func harmlessPacket(m []byte) bool {
	if len(m) >= 5 && m[0] == checksumType {
		m = m[5:]
	}
	if len(m) < 2 || m[0] != compoundType {
		return len(m) > 0 && m[0] != compressType
	}
	count := int(m[1])
	if len(m) < 2+2*count {
		return false
	}
	for sizes, parts := m[2:2+2*count], m[2+2*count:]; len(sizes) > 0; sizes = sizes[2:] {
		n := int(binary.BigEndian.Uint16(sizes))
		if n == 0 || n > len(parts) || parts[0] == compressType || parts[0] == compoundType {
			return false
		}
		parts = parts[n:]
	}
	return true
}

// harmlessStream reports whether the message of a stream is one that members send, and announces no more than they do.
func harmlessStream(m []byte) bool {
	if len(m) == 0 {
		return false
	}
	if m[0] != pushPullType {
		return m[0] == pingType || m[0] == ackType || m[0] == errorType
	}
	var head struct{ Nodes, UserStateLen int }
	err := codec.NewDecoderBytes(m[1:], new(codec.MsgpackHandle)).Decode(&head)
	return err == nil && head.Nodes <= 1024 && head.UserStateLen <= len(m)
}
