package badger

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"

	"github.com/dsvault/dsv/internal/base/crypt"
)

// randomStream is an endless reader of bytes that no file system can compress or deduplicate. It is the key stream of a
// random key, which is much cheaper than as many bytes from the system's generator.
type randomStream struct {
	stream cipher.Stream
}

func newRandomStream() randomStream {
	key := make([]byte, 16)
	rand.Read(key)
	block := crypt.Must(aes.NewCipher(key))
	return randomStream{cipher.NewCTR(block, make([]byte, aes.BlockSize))}
}

func (n randomStream) Read(p []byte) (int, error) {
	clear(p)
	n.stream.XORKeyStream(p, p)
	return len(p), nil
}
