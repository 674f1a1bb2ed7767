package secrecy

import (
	"bytes"
	"encoding/base64"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/dev"
)

// This is the short form of TestNodesSeeNothingEndToEnd. It searches the requests of the Go client.
func TestEndToEndClientSendsNoValueOrToken(t *testing.T) {
	ctx := t.Context()
	c := must[*dev.Cluster](t)(dev.Start(ctx, dev.Options{Memory: true, Protect: []string{"vault"}, Logger: slog.New(slog.DiscardHandler)}))
	defer c.Close()
	var mu sync.Mutex
	var sent []byte
	record := func(_ dsv.NodeID, next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(req *http.Request) (*http.Response, error) {
			dump, err := httputil.DumpRequest(req, true)
			if err != nil {
				return nil, err
			}
			mu.Lock()
			sent = append(sent, dump...)
			mu.Unlock()
			return next.RoundTrip(req)
		})
	}
	value, name := newMark("value"), newMark("name")
	marks := []mark{value}
	as := func(token dsv.Secret) *client.Client {
		marks = append(marks, marksOfToken(t, token)...)
		cfg := client.Config{Endpoints: c.Endpoints(), Token: token, Fingerprint: c.Fingerprint(), Connect: e2e.Transport{Wrap: record}.Connect}
		cl := must[*client.Client](t)(client.New(cfg))
		t.Cleanup(func() { cl.Close() })
		return cl
	}
	parent := as(c.EndToEndToken())
	child := as(must[dsv.Login](t)(parent.CreateChildToken(ctx, time.Hour)).Token)
	path := must[dsv.Path](t)(dsv.ParsePath("vault", name.text))
	secret := dsv.SecretOf(bytes.Repeat([]byte(value.text), 100))
	for _, cl := range []*client.Client{parent, parent, child} { // The second write is a repetition, and the third changes nothing.
		must[dsv.Written](t)(cl.Put(ctx, path, secret, &client.WriteOptions{IdempotencyKey: "once"}))
		must[dsv.Found](t)(cl.Get(ctx, path, nil))
	}
	if err := child.RevokeSelf(ctx); err != nil {
		t.Fatal(err)
	}

	mu.Lock()
	defer mu.Unlock()
	if found := find(sent, marks); found != "" {
		t.Errorf("the client has sent the %s", found)
	}
	if find(sent, []mark{name}) == "" {
		t.Error("the requests lack even the name, so the search shows nothing")
	}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

// marksOfToken returns the marks of a token's secret, and of the private key that follows from it.
func marksOfToken(t *testing.T, token dsv.Secret) []mark {
	const secretSize = 32 // A child has its chain after that.
	text := token.Reveal()
	secret := must[[]byte](t)(base64.RawURLEncoding.AppendDecode(nil, text[bytes.LastIndexByte(text, '.')+1:]))
	key := must[*auth.Signer](t)(auth.ParseSigner("", text)).Key()
	return []mark{markOf("token", string(secret[:secretSize])), markOf("token's key", string(key.Seed()))}
}
