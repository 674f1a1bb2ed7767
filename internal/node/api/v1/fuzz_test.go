package v1_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
	"github.com/dsvault/dsv/tests/kit/core"
)

// FuzzRequest sends any path, query, headers and body with a token that may do everything. No
// handler panics, and each refusal is a problem whose status and code are those of the answer.
func FuzzRequest(f *testing.F) {
	const secret, asJSON = "/v1/ns/a/secrets/K", "Content-Type: application/json"
	for _, s := range [][3]string{
		{"GET " + secret + "?version=1&consistency=local", "Dsv-Min-Position: 0:1", ""},
		{"HEAD /v1/ns/-/secrets/K?at=2026-01-31T00:00:01Z", "X-Dsv-Namespace: a", ""},
		{"POST /v1/ns/a%2Fb/secrets/L", asJSON + "\r\nIdempotency-Key: k", `{"value":"aGk="}`},
		{"PUT " + secret + "?upsert=true", "Content-Type: application/octet-stream\r\nIf-Match: \"1\"\r\nDsv-Requested-At: 2026-01-31T00:00:00+01:00", "x"},
		{"DELETE " + secret, asJSON, `{"if_version":1}`},
		{"POST " + secret + "/undelete", asJSON, `{"if_version":0}`},
		{"POST " + secret + "/destroy", asJSON, `{"versions":[1]}`},
		{"GET " + secret + "/versions", "X-Request-Id: r", ""},
		{"GET " + secret + "/shards", "Accept: */*", ""},
		{"POST /v1/ns/a/batch", asJSON, `{"operations":[{"key":"L","op":"create","text":"x"},{"key":"K","op":"destroy","all":true}]}`},
		{"POST /v1/ns/a/batch", asJSON, `{"operations":[{"key":"K","op":"get","version":1}]}`},
		{"POST /v1/ns/a/env?update=true&dry_run=false&answer=values&dialect=sh", asJSON, `{"text":"A=enc(A)\nB=secret(K)\n","values":{"A":{"text":"x","if_version":0}}}`},
		{"GET /v1/ns/a/secrets?prefix=K&after=A&limit=1&deleted=true", "Accept: */*", ""},
		{"GET /v1/ns?below=a&after=a&limit=5", "Accept: */*", ""},
		{"GET /v1/ns/a/watch?from=0:0&prefix=K", "Accept: application/json\r\nLast-Event-Id: 0:0", ""},
		{"GET /v1/operations/AAMAAAAAAAAAAQAAAAAAAAAAAAAAAAAAAAA", "Accept: */*", ""},
		{"GET /v1/tokens?after=0123456789abcdef", "Accept: */*", ""},
		{"POST /v1/settings", asJSON, `{"author":"fedcba9876543210","id":"0123456789abcdef","revision":2,"signature":"AAAA","type":"token"}`},
		{"PUT /v1/keepers", asJSON + "\r\nDsv-Signature: a.AAAA", `{"keepers":[{"addr":"k:1","keeper":"k1"}],"threshold":2}`},
	} {
		f.Add(s[0], s[1], s[2])
	}
	n := apitest.Serve(f, func(c *api.Config) {
		c.MaxValue = 1000
		c.RequestTimeout = 200 * time.Millisecond // A watch waits so long for a change.
	})
	token := n.Token(auth.AllVerbs, "")
	if _, err := n.Cluster.Nodes[0].Put(core.Path("a", "K"), "one"); err != nil {
		f.Fatal(err)
	}
	n.Server.Drain() // so a stream of events ends
	f.Fuzz(func(t *testing.T, line, headers, body string) {
		text := fmt.Sprintf("%s HTTP/1.1\r\nHost: dsv\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n%s\r\n\r\n%s", line, token, len(body), headers, body)
		r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(text)))
		if err != nil {
			t.Skip("net/http refuses it")
		}
		w := httptest.NewRecorder()
		n.Server.Handler().ServeHTTP(w, r)
		if w.Code == http.StatusInternalServerError {
			t.Fatal(w.Body)
		}
		if w.Code < 400 || strings.HasPrefix(line, "HEAD ") {
			return
		}
		var p dsv.Problem
		if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil || p.Status != w.Code || string(p.Code) != w.Header().Get("Dsv-Code") {
			t.Fatalf("%d %v %s", w.Code, w.Header(), w.Body)
		}
	})
}
