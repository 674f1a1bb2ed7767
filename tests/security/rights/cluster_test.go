package rights

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	v1 "github.com/dsvault/dsv/internal/node/api/v1"
	"github.com/dsvault/dsv/internal/node/api/vault"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

// cluster has both protocols in front of its first node.
type cluster struct {
	*core.Cluster
	gateway *core.Node
}

func bubble(t *testing.T, opt core.Options, f func(*testing.T, cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, opt)
		f(t, cluster{c, c.Nodes[0]})
	})
}

func (c cluster) put(paths ...dsv.Path) {
	for _, path := range paths {
		_, err := c.gateway.Put(path, "value")
		c.Must(err)
	}
}

// checked returns the gateway of the cluster as it is.
func (c *cluster) checked() *api.Gateway { return api.GatewayOf(c.gateway.Gateway) }

// unchecked returns the gateway with its checks off. Its holders still see the caller's own token.
func (c *cluster) unchecked() *api.Gateway {
	gw := c.checked()
	gw.Auth = allRights{gw.Auth}
	return gw
}

// allRights gives every caller all rights.
type allRights struct{ api.Authenticator }

func (u allRights) Authenticate(ctx context.Context, token dsv.Secret) (*gateway.Session, error) {
	s, err := u.Authenticator.Authenticate(ctx, token)
	if err == nil {
		s.Caller = new(*s.Caller)
		s.Caller.Rights = []auth.RuleSet{auth.NewRuleSet(auth.Rule{Pattern: auth.Everything.Pattern(), Verbs: auth.AllVerbs})}
	}
	return s, err
}

// client sends requests with one token.
type client struct {
	t       *testing.T
	handler http.Handler
	token   dsv.Secret
}

func newClient(t *testing.T, gw *api.Gateway, token dsv.Secret) client {
	server := api.New(api.Config{
		Protocols:      []api.Protocol{v1.Protocol{}, vault.New(func() vault.Cluster { return vault.Cluster{} })},
		State:          func() (*api.Gateway, string) { return gw, "" },
		Checks:         func(string) []api.Check { return nil },
		Log:            slog.New(slog.DiscardHandler),
		MaxValue:       dsv.MaxValue,
		MaxInFlight:    1024,
		RequestTimeout: 4 * time.Second,
	})
	return client{t, server.Handler(), token}
}

// send takes "METHOD PATH [BODY]", in which NS, KEY, REF, MOUNT and FOLDER stand for parts of the secret.
func (c client) send(request string, path dsv.Path, headers ...string) *httptest.ResponseRecorder {
	names := strings.NewReplacer(
		"NS", url.PathEscape(path.NS.String()),
		"KEY", path.Key.String(),
		"REF", path.String(),
		"MOUNT", strings.Split(path.NS.String(), "/")[0],
		"FOLDER", strings.Join(strings.Split(path.NS.String()+"/", "/")[1:], "/"),
	)
	words := append(strings.SplitN(names.Replace(request), " ", 3), "")
	r := httptest.NewRequest(words[0], words[1], strings.NewReader(words[2]))
	r.Header.Set("Authorization", "Bearer "+string(c.token.Reveal()))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Accept", "application/json")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	c.handler.ServeHTTP(w, r)
	if w.Code >= 500 {
		c.t.Fatalf("%s for %v: %d %s", request, path, w.Code, w.Body)
	}
	return w
}

// read decodes an answer. It leaves a refusal or a 404 zero.
func read[T any](c client, request string, path dsv.Path) (answer T) {
	w := c.send(request, path)
	if w.Code == http.StatusForbidden || w.Code == http.StatusNotFound {
		return answer
	}
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || w.Code != http.StatusOK {
		c.t.Fatalf("%s for %v: %d %s", request, path, w.Code, w.Body)
	}
	return answer
}

// want fails unless a request gets the status, with the text in its body.
func (c client) want(request string, path dsv.Path, status int, text string, headers ...string) {
	c.t.Helper()
	if w := c.send(request, path, headers...); w.Code != status || !strings.Contains(w.Body.String(), text) {
		c.t.Errorf("%s for %v: %d %s, want %d with %q", request, path, w.Code, w.Body, status, text)
	}
}
