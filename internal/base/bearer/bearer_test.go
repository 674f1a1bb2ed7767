package bearer

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

func file(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestReadFile(t *testing.T) {
	for _, text := range []string{"a.b", "a.b\n", "\ufeffa.b\r\n", "\xff\xfea\x00.\x00b\x00"} {
		if token, err := (&File{Path: file(t, text)}).Read(); token != "a.b" {
			t.Errorf("%q: %q, %v", text, token, err)
		}
	}
	bad := []string{t.TempDir(), filepath.Join(t.TempDir(), "missing")}
	for _, text := range []string{"", "hidden\nhidden", "Bearer hidden", "hidden\x01k=v", strings.Repeat("hidden", maxToken)} {
		bad = append(bad, file(t, text))
	}
	for _, path := range bad {
		_, err := (&File{Path: path}).Read()
		if err == nil || !strings.Contains(err.Error(), path) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func clientOf(t *testing.T, provider http.HandlerFunc) *Client {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		provider(w, r)
	}))
	t.Cleanup(server.Close)
	return &Client{
		TokenURL: server.URL,
		ID:       "dsv",
		Secret:   func() (dsv.Secret, error) { return dsv.SecretOf([]byte("hidden")), nil },
		Scopes:   []string{"a", "b"},
		Audience: "kafka",
		CAFile:   file(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))),
	}
}

func TestTokensAreReusedAndRenewed(t *testing.T) {
	var issued atomic.Int64
	var down atomic.Bool
	c := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		got := strings.Join([]string{id, secret, r.FormValue("grant_type"), r.FormValue("scope"), r.FormValue("audience")}, ",")
		if down.Load() || got != "dsv,hidden,client_credentials,a b,kafka" {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, `{"access_token": "t%d", "expires_in": 200}`, issued.Add(1))
	})
	expect := func(want string) {
		t.Helper()
		if got, err := c.Token(t.Context()); got != want || (err != nil) != (want == "") {
			t.Fatalf("got %q and %v, want %q", got, err, want)
		}
	}
	pass := func(d time.Duration) {
		c.renewAt = c.renewAt.Add(-d)
		c.token.Expiry = c.token.Expiry.Add(-d)
	}
	expect("t1")
	expect("t1")
	pass(101 * time.Second)
	expect("t2")
	down.Store(true)
	pass(101 * time.Second)
	expect("t2")
	pass(101 * time.Second)
	expect("")
	down.Store(false)
	pass(retryInterval)
	expect("t3")
}

func TestBadAnswers(t *testing.T) {
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{401, `{"error": "invalid_client"}`, `client dsv with status 401: "invalid_client`},
		{502, `you sent client_secret=hidden`, "status 502"},
		{307, ``, "status 307"},
		{200, `{}`, "missing access_token"},
		{200, `{"access_token": "hidden\u0001k=v"}`, "malformed token"},
	} {
		_, err := clientOf(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}).Token(t.Context())
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
