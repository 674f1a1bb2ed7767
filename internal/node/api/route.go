package api

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/dsvault/dsv"
)

// ErrNoRoute is passed to the first protocol's WriteError for a path that matches no route.
var ErrNoRoute = dsv.E(dsv.KindNotFound, dsv.CodeNoRoute, "no such route")

var errOtherMethod = dsv.E(dsv.KindMethodNotAllowed, dsv.CodeMethodNotAllowed, "this route does not support the method: see the Allow header")

// methods are those that the header Allow can list, in its order.
var methods = []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodDelete}

// endpoint is a route with the protocol that it belongs to.
type endpoint struct {
	Route
	protocol Protocol
}

// router finds the endpoint of a request, and answers the requests that have none.
type router struct {
	mux       *chi.Mux
	endpoints map[string]*endpoint // by "METHOD pattern"
	protocols []Protocol
	matchers  []Matcher
	reserved  map[string]bool // the first two segments of each pattern in mux
	serve     func(*endpoint, http.ResponseWriter, *http.Request)
}

// newRouter mounts the routes of all protocols. No handler is registered elsewhere, so every request that
// has a route goes through serve.
func newRouter(protocols []Protocol, serve func(*endpoint, http.ResponseWriter, *http.Request)) *router {
	rt := &router{
		mux:       chi.NewRouter(),
		endpoints: map[string]*endpoint{},
		protocols: protocols,
		reserved:  map[string]bool{},
		serve:     serve,
	}
	for _, p := range protocols {
		matcher, isMatcher := p.(Matcher)
		if isMatcher {
			rt.matchers = append(rt.matchers, matcher)
		}
		for _, route := range p.Routes() {
			name := route.Method + " " + route.Pattern
			if rt.endpoints[name] != nil {
				panic("api: two routes for " + name) // chi would silently keep the second, with its guard.
			}
			e := &endpoint{Route: route, protocol: p}
			rt.endpoints[name] = e
			if isMatcher {
				continue
			}
			rt.reserved[firstTwoSegments(route.Pattern)] = true
			rt.mux.MethodFunc(route.Method, route.Pattern, func(w http.ResponseWriter, r *http.Request) {
				serve(e, w, r)
			})
		}
	}
	rt.mux.NotFound(rt.notFound)
	rt.mux.MethodNotAllowed(rt.methodNotAllowed)
	return rt
}

func (rt *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for _, m := range rt.matchers {
		if method, pattern, ok := m.Match(r, rt.reserved[firstTwoSegments(r.URL.Path)]); ok {
			rt.serve(rt.endpoints[method+" "+pattern], w, r)
			return
		}
	}
	rt.mux.ServeHTTP(w, r)
}

// firstTwoSegments returns "/v1/ns" of "/v1/ns/a/secrets".
func firstTwoSegments(path string) string {
	_, rest, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	second, _, _ := strings.Cut(rest, "/")
	return path[:len(path)-len(rest)+len(second)]
}

func (rt *router) notFound(w http.ResponseWriter, r *http.Request) {
	refuseUnrouted(rt.protocols[0], w, r, ErrNoRoute)
}

// methodNotAllowed answers in the protocol that serves the path with other methods.
func (rt *router) methodNotAllowed(w http.ResponseWriter, r *http.Request) {
	path := cmp.Or(r.URL.RawPath, r.URL.Path)
	protocol := rt.protocols[0]
	var allowed []string
	for _, method := range methods {
		e := rt.endpoints[method+" "+rt.mux.Find(chi.NewRouteContext(), method, path)]
		if e != nil {
			allowed = append(allowed, method)
			protocol = e.protocol
		}
	}
	w.Header().Set("Allow", strings.Join(allowed, ", "))
	refuseUnrouted(protocol, w, r, errOtherMethod)
}

func refuseUnrouted(p Protocol, w http.ResponseWriter, r *http.Request, e *dsv.Error) {
	c := &Call{W: w, R: r, ID: requestID(r), protocol: p}
	c.writeError(e)
}
