// Package relay implements dsvctl ui, which serves the web console on loopback and passes its requests on to a cluster.
//
// The browser never gets the token. It exchanges a ticket, which works once, for a session key, which only this process
// knows. There is no cookie, because browsers send those to every port of a host.
//
// The browser is not sent to a node, because it does not trust the cluster's CA, and people would learn to ignore its
// warning. The relay also renews logins, and fails over when a node dies.
package relay

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/console"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// maxBody has room for the largest batch in base64.
const maxBody = 2 * dsv.MaxBatchBytes

// forwarded are the routes that the pages use. None of them makes a token, which would outlive the relay.
var forwarded = map[string]route{"GET /v1/": proxy, "POST /v1/ns/{ns}/batch": proxy, "POST /v1/ns/{ns}/env": proxy}

// route gets the cluster's response to a request of a tab that is signed in.
type route func(c *client.Client, r *http.Request, body []byte) (response, error)

type response struct {
	status int
	body   []byte
	offset dsv.Position
}

// answer returns the response for a result that has no value in it.
func answer(result any, err error) (response, error) {
	if err != nil {
		return response{}, err
	}
	body, err := json.Marshal(result)
	return response{status: http.StatusOK, body: body}, err
}

var (
	errNoSession = dsv.E(dsv.KindUnauthenticated, dsv.CodeUnauthenticated, "this tab is not signed in")
	errNoTicket  = dsv.E(dsv.KindUnauthenticated, dsv.CodeUnauthenticated, "this link was used already, or has expired")
	errTooLarge  = dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, "the request is incomplete, or larger than 8 MiB")
)

// Relay is an http.Handler. It is safe for concurrent use.
type Relay struct {
	host     string
	cluster  *client.Client
	site     *console.Site
	mux      *http.ServeMux
	sessions *sessions

	// refused is set while the cluster does not accept the token, so that no link can sign a tab in.
	refused atomic.Bool
}

// New returns a Relay that browsers reach at host, such as "127.0.0.1:8080". The pages show name as that of the cluster,
// and know the environments of a project besides those that it has recorded.
func New(host, name string, cluster *client.Client, environments ...Environment) *Relay {
	rl := &Relay{
		host:     host,
		cluster:  cluster,
		site:     console.New(console.Settings{Cluster: name, Relay: true, EndToEnd: cluster.EndToEnd()}),
		mux:      http.NewServeMux(),
		sessions: newSessions(),
	}
	rl.mux.Handle("GET /{$}", http.RedirectHandler(console.Path, http.StatusFound))
	rl.mux.HandleFunc("GET "+console.Path, rl.sendFile)
	rl.mux.HandleFunc("GET /session", rl.sendState)
	rl.mux.HandleFunc("POST /session", rl.signIn)
	rl.mux.HandleFunc("DELETE /session", rl.signOut)
	routes := maps.Clone(forwarded)
	maps.Copy(routes, projectLayers(environments).routes())
	routes["GET /v1/cluster/secrets"] = listExpiring
	routes["POST "+console.ParsePath+"{name}"] = parse
	if cluster.EndToEnd() {
		maps.Copy(routes, endToEndRoutes)
	}
	for pattern, handle := range routes {
		rl.add(pattern, handle)
	}
	return rl
}

// add serves a route to the tabs that are signed in.
func (rl *Relay) add(pattern string, handle route) {
	rl.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { rl.forward(w, r, handle) })
}

// NewLink returns an address that signs one tab in. It replaces the link before it.
func (rl *Relay) NewLink() string {
	return "http://" + rl.host + console.Path + "#/sign-in?ticket=" + rl.sessions.newTicket()
}

func (rl *Relay) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Host != rl.host { // Any web site can point its own name at loopback.
		http.Error(w, "The console is at http://"+rl.host+console.Path, http.StatusMisdirectedRequest)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	rl.mux.ServeHTTP(w, r)
}

func (rl *Relay) sendFile(w http.ResponseWriter, r *http.Request) {
	body, found := rl.site.File(w.Header(), r)
	if !found {
		http.NotFound(w, r)
		return
	}
	_, _ = w.Write(body) // The browser may have left.
}

// sendState tells a tab that is not signed in whether a new link can help.
func (rl *Relay) sendState(w http.ResponseWriter, _ *http.Request) {
	body, _ := json.Marshal(map[string]bool{"refused": rl.refused.Load()}) // A map of bools always encodes.
	send(w, http.StatusOK, body)
}

func (rl *Relay) signIn(w http.ResponseWriter, r *http.Request) {
	key, ok := rl.sessions.redeem(bearer(r))
	if !ok {
		sendError(w, errNoTicket)
		return
	}
	body, _ := json.Marshal(map[string]string{"token": key}) // Strings always encode.
	send(w, http.StatusOK, body)
}

func (rl *Relay) signOut(w http.ResponseWriter, r *http.Request) {
	rl.sessions.remove(bearer(r))
	w.WriteHeader(http.StatusNoContent)
}

func (rl *Relay) forward(w http.ResponseWriter, r *http.Request, handle route) {
	if !rl.sessions.has(bearer(r)) {
		sendError(w, errNoSession)
		return
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	defer clear(body)
	if err != nil {
		sendError(w, errTooLarge)
		return
	}
	got, err := handle(rl.cluster, r, body)
	if dsv.KindOf(err) == dsv.KindUnauthenticated {
		rl.refused.Store(true)
	}
	if err != nil {
		sendError(w, dsv.AsError(err))
		return
	}
	defer clear(got.body)
	if got.offset != (dsv.Position{}) { // The console's writes depend on it.
		w.Header().Set("DSV-Position", got.offset.String())
	}
	send(w, got.status, got.body)
}

// proxy forwards a request unchanged. An end-to-end client accepts only requests that read no value and need no gateway.
func proxy(c *client.Client, r *http.Request, body []byte) (got response, err error) {
	got.status, got.body, err = c.Raw(r.Context(), client.RawRequest{
		Method:         r.Method,
		Path:           r.URL.RequestURI(),
		Body:           body,
		IdempotencyKey: r.Header.Get("Idempotency-Key"),
		Position:       &got.offset,
	})
	return got, err
}

// parse answers without the cluster, since the text may have values that no node may see.
func parse(_ *client.Client, r *http.Request, body []byte) (response, error) {
	parsed, err := console.Parse(r.PathValue("name"), body)
	return response{status: http.StatusOK, body: parsed}, err
}

func bearer(r *http.Request) string {
	return strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
}

// send labels every body as JSON, so that no node can have the browser run a page or a script of its own.
func send(w http.ResponseWriter, status int, body []byte) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(body) // The browser may have left.
}

func sendError(w http.ResponseWriter, e *dsv.Error) {
	problem := e.Problem("")
	if errors.Is(e, preflight.ErrNotSent) { // Without this, the user would have to assume that the value was exposed.
		problem.Detail += ": " + preflight.ErrNotSent.Error()
	}
	body, _ := json.Marshal(problem) // Plain fields always encode.
	send(w, e.Kind.Status(), body)
}
