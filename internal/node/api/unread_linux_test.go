package api_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/apitest"
	"github.com/dsvault/dsv/tests/kit/long"
)

// unsent is what the kernel keeps for the sockets of a port: in all, and for those that the server has closed.
func unsent(addr string) (all, closed int64) {
	_, p, _ := net.SplitHostPort(addr)
	port, _ := strconv.Atoi(p)
	b, _ := os.ReadFile("/proc/net/tcp")
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) > 9 && strings.HasSuffix(f[1], fmt.Sprintf(":%04X", port)) && f[3] != "0A" {
			n, _ := strconv.ParseInt(f[4][:8], 16, 64)
			if all += n; f[9] == "0" {
				closed += n
			}
		}
	}
	return all, closed
}

// An unauthenticated client asks for the public document many times over each connection, and reads nothing.
func TestUnreadAnswersTakeLittleMemory(t *testing.T) {
	long.Slow(t)
	const conns = 60
	n := apitest.Serve(t, nil)
	addr, ask := strings.TrimPrefix(n.URL, "https://"), strings.Repeat("GET /v1/openapi.json HTTP/1.1\r\nHost: a\r\n\r\n", 45)
	for range conns {
		raw, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		_ = raw.(*net.TCPConn).SetReadBuffer(4096)
		c := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, DynamicRecordSizingDisabled: true})
		if _, err := c.Write([]byte(ask)); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(3 * time.Second)
	if all, _ := unsent(addr); all > conns*(256<<10) {
		t.Errorf("%d connections that sent %d bytes each hold %d MiB: %d KiB each", conns, len(ask), all>>20, all/conns>>10)
	}
	for range 2100 { // pushes those out of the crowd
		c, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	time.Sleep(2 * time.Second)
	if _, closed := unsent(addr); closed > 1<<20 {
		t.Errorf("2 s after the node has thrown them out, they still hold %d MiB, which no limit counts", closed>>20)
	}
}
