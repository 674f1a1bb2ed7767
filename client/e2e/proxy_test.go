package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/crypt"
)

func TestTunnel(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || r.Host != "n1.invalid:8400" || r.Header.Get("Proxy-Authorization") != "Basic dTpw" {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		echo, _, _ := http.NewResponseController(w).Hijack()
		defer echo.Close()
		_, _ = io.WriteString(echo, "HTTP/1.1 200 OK\r\n\r\n")
		_, _ = io.CopyN(echo, echo, int64(len("hello")))
	}))
	defer proxy.Close()
	at := crypt.Must(url.Parse(proxy.URL))
	if _, err := openTunnel(t.Context(), at, "n1.invalid:8400"); err == nil || !strings.Contains(err.Error(), "407") {
		t.Errorf("without a password: %v", err)
	}
	at.User = url.UserPassword("u", "p")
	tunnel := crypt.Must(openTunnel(t.Context(), at, "n1.invalid:8400"))
	defer tunnel.Close()
	crypt.Must(io.WriteString(tunnel, "hello"))
	if got, err := io.ReadAll(tunnel); string(got) != "hello" {
		t.Errorf("got %q, %v", got, err)
	}
}
