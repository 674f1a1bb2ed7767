package relay

import (
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

func TestTicketWorksOnceAndBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSessions()
		expect := func(what, ticket string, want bool) {
			if key, ok := s.redeem(ticket); ok != want || s.has(key) != want {
				t.Errorf("%s ticket: accepted = %v, want %v", what, ok, want)
			}
		}
		expect("an empty", "", false)
		replaced, fresh := s.newTicket(), s.newTicket()
		expect("a replaced", replaced, false)
		expect("a fresh", fresh, true)
		expect("a used", fresh, false)
		old := s.newTicket()
		time.Sleep(ticketTTL + time.Second)
		expect("an old", old, false)
	})
}

func TestRelayForwardsOnlyForASession(t *testing.T) {
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("DSV-Code", "ok")
		w.Header().Set("DSV-Position", "1:7")
		w.Header().Set("Content-Type", "text/html")
		_, _ = io.WriteString(w, r.Header.Get("Authorization")+" "+r.RequestURI)
	}))
	defer node.Close()
	roots := x509.NewCertPool()
	roots.AddCert(node.Certificate())
	c, err := client.New(client.Config{Endpoints: []string{node.URL}, RootCAs: roots, Token: dsv.SecretOf([]byte("dsv.a.b"))})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	rl := New("relay.test", "staging", c)
	key, _ := rl.sessions.redeem(rl.sessions.newTicket())

	for _, step := range []struct {
		method, url, key string
		status           int
		body             string
	}{
		{"GET", "relay.test/v1/ns/a%2Fb/secrets?limit=1", key, 200, "Bearer dsv.a.b /v1/ns/a%2Fb/secrets?limit=1"},
		{"POST", "relay.test/v1/ns/a%2Fb/batch", key, 200, "Bearer dsv.a.b /v1/ns/a%2Fb/batch"},
		{"GET", "relay.test/v1/whoami", "", 401, "not signed in"},
		{"GET", "relay.test/v1/whoami", rl.sessions.newTicket(), 401, "not signed in"},
		{"GET", "other.test/v1/whoami", key, 421, ""},
		{"POST", "relay.test/v1/ns/a/env", key, 200, "Bearer dsv.a.b /v1/ns/a/env"},
		{"POST", "relay.test/ui/parse/file.smart", key, 200, `"variables":[]`}, // The node would echo the request.
		{"POST", "relay.test/ui/parse/file.smart", "", 401, "not signed in"},
		{"POST", "relay.test/v1/token/children", key, 405, ""},
		{"GET", "relay.test/ui/missing.js", "", 404, ""},
		{"GET", "relay.test/ui/settings.json", "", 200, `"cluster":"staging"`},
		{"DELETE", "relay.test/session", key, 204, ""},
		{"GET", "relay.test/v1/whoami", key, 401, "not signed in"},
	} {
		r := httptest.NewRequest(step.method, "http://"+step.url, nil)
		r.Header.Set("Authorization", "Bearer "+step.key)
		w := httptest.NewRecorder()
		rl.ServeHTTP(w, r)
		if w.Code != step.status || !strings.Contains(w.Body.String(), step.body) {
			t.Errorf("%s %s = %d %q, want %d %q", step.method, step.url, w.Code, w.Body, step.status, step.body)
		}
		if strings.HasPrefix(step.body, "Bearer") && w.Header().Get("DSV-Position") != "1:7" {
			t.Errorf("%s lacks its position", step.url)
		}
		if strings.Contains(w.Header().Get("Content-Type"), "html") {
			t.Errorf("%s %s passes the node's media type on", step.method, step.url)
		}
	}
}
