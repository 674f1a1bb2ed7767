package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"time"
)

// conn is one client: HTTP/1.1 on its own TLS connection. It shares the processors with the servers, so it does without
// the goroutines of http.Client.
type conn struct {
	net.Conn
	zone    int
	reader  *bufio.Reader
	headers string
	timeout time.Duration // of one call

	request, entry []byte
	response       bytes.Buffer
}

func (s *system) dial(ctx context.Context, addr string) (*conn, error) {
	return s.dialFrom(ctx, 0, addr)
}

func (s *system) dialFrom(ctx context.Context, zone int, addr string) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	tcp, err := s.network.dial(ctx, zone, addr)
	if err != nil {
		return nil, err
	}
	config := s.tls.Clone()
	config.ServerName, _, _ = net.SplitHostPort(addr)
	c := tls.Client(tcp, config)
	if err := c.HandshakeContext(ctx); err != nil {
		_ = tcp.Close()
		return nil, err
	}
	headers := fmt.Sprintf("Host: %s\r\nAuthorization: Bearer %s\r\n", addr, s.token)
	return &conn{Conn: c, zone: zone, reader: bufio.NewReader(c), headers: headers, timeout: time.Minute}, nil
}

// call returns the body of a successful response, which is valid until the next call.
func (c *conn) call(method, path string, body []byte) ([]byte, error) {
	return c.send(method, path, "Content-Type: application/json", body)
}

// send is call with the header lines that go with the body.
func (c *conn) send(method, path, bodyHeaders string, body []byte) ([]byte, error) {
	c.request = fmt.Appendf(c.request[:0], "%s /v1/%s HTTP/1.1\r\n%s", method, path, c.headers)
	if body != nil {
		c.request = fmt.Appendf(c.request, "%s\r\nContent-Length: %d\r\n", bodyHeaders, len(body))
	}
	c.request = append(c.request, "\r\n"...)
	c.request = append(c.request, body...)
	if err := c.SetDeadline(time.Now().Add(c.timeout)); err != nil {
		return nil, err
	}
	if _, err := c.Write(c.request); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		return nil, err
	}
	c.response.Reset()
	if _, err := c.response.ReadFrom(response.Body); err != nil {
		return nil, err
	}
	if response.StatusCode/100 != 2 {
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, response.Status, bytes.TrimSpace(c.response.Bytes()))
	}
	return c.response.Bytes(), nil
}

// put writes a new version with a new value.
func (c *conn) put(path string, size int) error {
	c.entry = append(c.entry[:0], `{"data":`...)
	c.entry = appendEntry(c.entry, "", size)
	c.entry = append(c.entry, '}')
	_, err := c.call(http.MethodPost, "secret/data/"+path, c.entry)
	return err
}

// putNative is put through DSV's own API, with an idempotency key as the Go client sends one.
func (c *conn) putNative(path string) error {
	folder, key, _ := strings.Cut(path, "/")
	c.entry = appendEntry(c.entry[:0], "", smallValue)
	headers := fmt.Sprintf("Content-Type: application/octet-stream\r\nIdempotency-Key: %016x", rand.Uint64())
	_, err := c.send(http.MethodPut, nativeRoute(folder)+"/secrets/"+key+"?upsert=true", headers, c.entry)
	return err
}

// nativeRoute returns the route of the namespace that KV v2 shows as a folder.
func nativeRoute(folder string) string { return "ns/secret%2F" + folder }

// store writes a secret for get.
func (c *conn) store(path string) error {
	_, err := c.call(http.MethodPost, "secret/data/"+path, fmt.Appendf(nil, `{"data":%s}`, storedEntry(path)))
	return err
}

// get reads a stored secret, and checks that the value is its own.
func (c *conn) get(path string) error {
	body, err := c.call(http.MethodGet, "secret/data/"+path, nil)
	if err != nil {
		return err
	}
	return checkStored(path, body)
}

// checkStored returns an error unless body has the entry of path.
func checkStored(path string, body []byte) error {
	if !bytes.Contains(body, []byte(`"value":"`+path+" ")) {
		return fmt.Errorf("%s has a wrong value: %s", path, body)
	}
	return nil
}

// storedEntry returns an entry whose value begins with its path.
func storedEntry(path string) []byte { return appendEntry(nil, path+" ", smallValue) }

// appendEntry appends a JSON object with one value of size characters, which are random after the prefix.
func appendEntry(b []byte, prefix string, size int) []byte {
	b = append(b, `{"value":"`...)
	end := len(b) + size
	b = append(b, prefix...)
	for len(b) < end {
		var random [8]byte
		binary.LittleEndian.PutUint64(random[:], rand.Uint64())
		b = base64.RawURLEncoding.AppendEncode(b, random[:])
	}
	return append(b[:end], `"}`...)
}
