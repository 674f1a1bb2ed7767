package api_test

import (
	"bufio"
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/apitest"
)

// After a request, an unauthenticated client sends half of a handshake message of 256 KiB. TLS would keep it until the
// rest comes.
func TestHandshakeMessageThatNeverEnds(t *testing.T) {
	n := apitest.Serve(t, nil)
	raw, err := net.Dial("tcp", strings.TrimPrefix(n.URL, "https://"))
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	var keys bytes.Buffer
	conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, KeyLogWriter: &keys})
	_, err = io.WriteString(conn, "HEAD /livez HTTP/1.1\r\nHost: x\r\n\r\n")
	if _, err2 := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: "HEAD"}); errors.Join(err, err2) != nil {
		t.Fatal(err, err2)
	}
	if conn.ConnectionState().CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
		t.Skip("this processor prefers another cipher")
	}
	secret, _ := hex.DecodeString(regexp.MustCompile(`CLIENT_TRAFFIC_SECRET_0 \w+ (\w+)`).FindStringSubmatch(keys.String())[1])
	expand := func(label string, size byte) []byte { // RFC 8446, 7.1
		b, _ := hkdf.Expand(sha256.New, secret, string([]byte{0, size, byte(6 + len(label))})+"tls13 "+label+"\x00", int(size))
		return b
	}
	block, _ := aes.NewCipher(expand("key", 16))
	gcm, _ := cipher.NewGCM(block)
	for seq := range byte(8) {
		content := append(make([]byte, 16<<10), 22) // a handshake record
		copy(content, []byte{11, 4, 0, 0})          // a certificate of 256 KiB
		head, nonce := []byte{23, 3, 3, 0x40, 17}, expand("iv", 12)
		nonce[11] ^= seq + 1
		_, _ = raw.Write(gcm.Seal(bytes.Clone(head), nonce, content, head)) // it fails once the node has hung up
	}
	_ = raw.SetReadDeadline(time.Now().Add(3 * time.Second))
	if _, err := io.Copy(io.Discard, raw); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the node waits for the rest")
	}
}
