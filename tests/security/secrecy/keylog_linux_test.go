package secrecy

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/overlay"
)

// buildWithKeyLog returns a folder with the programs, built with package keylog.
func buildWithKeyLog(t *testing.T) string {
	bin := t.TempDir()
	if err := overlay.BuildAttached(t.Context(), bin, "tests/security/secrecy/keylog"); err != nil {
		t.Fatal(err)
	}
	return bin
}

// keyLog has TLS secrets by their label and the client's random bytes, as "LABEL HEX".
type keyLog map[string][]byte

func readKeyLog(t *testing.T, path string) keyLog {
	keys := keyLog{}
	for line := range strings.Lines(string(must[[]byte](t)(os.ReadFile(path)))) {
		fields := strings.Fields(line)
		keys[fields[0]+" "+fields[1]] = must[[]byte](t)(hex.DecodeString(fields[2]))
	}
	return keys
}

// open returns all that both sides of a connection have sent, in plaintext. It returns nil if the log lacks its keys.
func (keys keyLog) open(t *testing.T, r recording) []byte {
	const randomAt, randomSize = 11, 32
	if len(r.fromClient) < randomAt+randomSize {
		return nil
	}
	random := hex.EncodeToString(r.fromClient[randomAt:][:randomSize])
	var plain []byte
	for side, stream := range map[string][]byte{"CLIENT": r.fromClient, "SERVER": r.fromServer} {
		handshake := keys[side+"_HANDSHAKE_TRAFFIC_SECRET "+random]
		if handshake == nil {
			return nil
		}
		opened, rest := openRecords(t, handshake, stream)
		plain = append(plain, opened...)
		opened, rest = openRecords(t, keys[side+"_TRAFFIC_SECRET_0 "+random], rest)
		plain = append(plain, opened...)
		if len(rest) > 0 {
			t.Fatalf("%s: %d bytes do not open with TLS_AES_128_GCM_SHA256", r.what, len(rest))
		}
	}
	return plain
}

// openRecords decrypts TLS 1.3 records (RFC 8446, 5.2). rest begins at the first one that has another key.
func openRecords(t *testing.T, secret, stream []byte) (plain, rest []byte) {
	const headerSize, encrypted = 5, 23
	block := must[cipher.Block](t)(aes.NewCipher(expandLabel(t, secret, "key", 16)))
	aead := must[cipher.AEAD](t)(cipher.NewGCM(block))
	iv := expandLabel(t, secret, "iv", aead.NonceSize())
	for sequence := uint64(0); len(stream) >= headerSize; {
		end := headerSize + int(binary.BigEndian.Uint16(stream[3:]))
		if end > len(stream) {
			break // The rest of this record is still under way.
		}
		body := stream[headerSize:end]
		if stream[0] == encrypted {
			nonce := binary.BigEndian.AppendUint64(slices.Clone(iv[:4]), binary.BigEndian.Uint64(iv[4:])^sequence)
			opened, err := aead.Open(nil, nonce, body, stream[:headerSize])
			if err != nil {
				return plain, stream
			}
			body = opened[:len(opened)-1] // The last byte is the content type.
			sequence++
		}
		plain = append(plain, body...)
		stream = stream[end:]
	}
	return plain, nil
}

// expandLabel is HKDF-Expand-Label with an empty context.
func expandLabel(t *testing.T, secret []byte, label string, size int) []byte {
	label = "tls13 " + label
	info := slices.Concat([]byte{0, byte(size), byte(len(label))}, []byte(label), []byte{0})
	return must[[]byte](t)(hkdf.Expand(sha256.New, secret, string(info), size))
}
