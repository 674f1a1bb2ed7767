package api

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/coordinator"
)

// Guard is who may call a route.
type Guard uint8

// The guards. The zero Guard lets nobody in.
const (
	Closed    Guard = iota
	Public          // anyone, also on a sealed node: probes, the document
	Known           // any caller with an identity; the coordinator judges the rest
	Observe         // callers with the verb observe
	Signed          // no token: what an administrator has signed, which the coordinator judges, and what it is signed for
	Namespace       // callers with one of the verbs in the namespace of the path
	Secret          // callers with all of the verbs on the secret of the path
)

// Route is one line of the table of routes.
type Route struct {
	Method  string
	Pattern string
	Guard   Guard
	Verbs   auth.Verb // what Namespace (any of them) and Secret (all) ask for
	Write   bool      // changes something

	params []string              // that may stand in the query, each once
	verbs  func(*call) auth.Verb // instead of Verbs where the request says which
	waits  bool                  // it is idle most of the time, and has a share of its own
	handle func(*call) error
}

// call is one request on its way through.
type call struct {
	s       *Server
	route   *Route
	w       http.ResponseWriter
	r       *http.Request
	ctx     context.Context
	cancel  context.CancelFunc
	id      string
	coord   Coordinator
	session *coordinator.Session // nil with the guard Signed
	caller  string
	held    int64    // bytes that this request has of Server.memory
	path    dsv.Path // Key is set with the guard Secret
	query   url.Values
	status  int
}

// register builds the router from the table. It is the only place that hands
// chi a handler.
func (s *Server) register() {
	for _, rt := range table() {
		s.router.Method(rt.Method, rt.Pattern, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serve(&rt, w, r) }))
	}
	s.router.NotFound(func(w http.ResponseWriter, r *http.Request) {
		(&call{w: w, id: requestID(r)}).problem(dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "no such route: a namespace is one element of the path, with / written %2F"))
	})
	s.router.MethodNotAllowed(func(w http.ResponseWriter, r *http.Request) {
		path := cmp.Or(r.URL.RawPath, r.URL.Path)
		methods := []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodDelete}
		methods = slices.DeleteFunc(methods, func(m string) bool { return !s.router.Match(chi.NewRouteContext(), m, path) })
		w.Header().Set("Allow", strings.Join(methods, ", "))
		(&call{w: w, id: requestID(r)}).problem(dsv.E(dsv.KindMethodNotAllowed, dsv.CodeMethodNotAllowed, "the route has other methods: see Allow"))
	})
}

// serve answers one request of the route rt.
func (s *Server) serve(rt *Route, w http.ResponseWriter, r *http.Request) {
	start := time.Now()
	c := &call{s: s, route: rt, w: w, r: r, id: requestID(r), cancel: func() {}}
	defer func() {
		if p := recover(); p != nil {
			s.cfg.Log.Error("handler panicked", "request_id", c.id, "route", rt.Pattern, "stack", string(debug.Stack()))
			c.fail(dsv.E(dsv.KindInternal, dsv.CodeInternal, ""))
		}
		took := time.Since(start)
		s.duration.WithLabelValues(rt.Pattern, rt.Method, strconv.Itoa(c.status)).Observe(took.Seconds())
		if s.cfg.Log.Enabled(r.Context(), slog.LevelDebug) {
			s.cfg.Log.Debug("request", "request_id", c.id, "method", rt.Method, "route", rt.Pattern, "status", c.status, "took", took)
		}
	}()
	if s.draining.Load() {
		w.Header().Set("Connection", "close")
	}
	if err := c.run(); err != nil {
		c.fail(err)
	}
}

// run takes the request through its guards to its handler.
func (c *call) run() error {
	if c.route.Guard == Public {
		return c.route.handle(c)
	}
	s := c.s
	if err := c.open(); err != nil {
		return err
	}
	c.restart()
	defer func() { c.cancel() }()
	defer func() { s.memory.Release(c.caller, c.held) }()
	if c.route.Guard != Signed { // a signed request stays unauthenticated until the coordinator verifies it
		if err := c.authenticate(); err != nil {
			return err
		}
		c.caller = c.session.Caller.ID
		requests, most := &s.inFlight, s.cfg.MaxInFlight
		if c.route.waits {
			requests, most = &s.watching, maxWatching
		}
		if !requests.Take(c.caller, 1, int64(most)) {
			return errShare("this token has too many requests in flight on this node")
		}
		defer requests.Release(c.caller, 1)
		if g := guestOf(c.r); g != nil {
			g.enter()
			defer g.leave()
		}
	}
	if err := c.names(); err != nil {
		return err
	}
	if err := c.allow(); err != nil {
		return err
	}
	var err error
	if c.query, err = c.readQuery(); err != nil {
		return err
	}
	return c.route.handle(c)
}

// restart gives the request its whole time (again).
func (c *call) restart() {
	c.cancel()
	c.ctx, c.cancel = context.WithTimeout(c.r.Context(), c.s.cfg.RequestTimeout)
}

// open refuses while there is no coordinator to ask.
func (c *call) open() error {
	coord, reason := c.s.cfg.State()
	if coord == nil {
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeSealed, Detail: "the node is sealed: " + reason, RetryAfter: time.Second}
	}
	c.coord = coord
	return nil
}

func (c *call) authenticate() (err error) {
	v := c.r.Header["Authorization"]
	if len(v) != 1 {
		return errNoIdentity
	} else if len(c.r.Header) > maxHeaders { // such a request costs what a stranger's does
		return tooLarge("the head of the request", maxHeaders, "headers")
	}
	scheme, token, ok := strings.Cut(v[0], " ")
	if !ok || !strings.EqualFold(scheme, "Bearer") || token == "" {
		return errNoIdentity
	}
	text := dsv.SecretOf([]byte(token))
	defer text.Wipe()
	c.session, err = c.coord.Authenticate(c.ctx, text)
	if err == nil {
		c.session.Hold = c.hold
	}
	return err
}

// names parses the names in the path.
func (c *call) names() (err error) {
	if !strings.Contains(c.route.Pattern, "{ns}") {
		return nil
	}
	text, given := c.param("ns"), c.header("X-Dsv-Namespace")
	switch {
	case len(c.r.Header["X-Dsv-Namespace"]) > 1:
		return dsv.Invalid("X-DSV-Namespace", "is given twice")
	case given == "" && text == "-":
		return dsv.Invalid("namespace", `"-" stands for the header X-DSV-Namespace, which is missing`)
	case given != "" && text != "-" && given != text:
		return dsv.Invalid("namespace", "differs between the path and X-DSV-Namespace")
	case given != "":
		text = given
	}
	if c.path.NS, err = dsv.ParseNamespace(text); err == nil && c.route.Guard == Secret {
		c.path.Key, err = dsv.ParseKey(c.param("key"))
	}
	return err
}

// param is an element of the path, decoded once: chi matches the escaped path
// where the request has one, else the decoded.
func (c *call) param(name string) string {
	s := chi.URLParam(c.r, name)
	if c.r.URL.RawPath != "" {
		s, _ = url.PathUnescape(s) // net/http has refused a path that cannot be decoded, and "" is no name
	}
	return s
}

// allow asks the caller's rights. It looks at nothing but the request's path,
// query and headers.
func (c *call) allow() error {
	verbs := c.route.Verbs
	if c.route.verbs != nil {
		verbs = c.route.verbs(c)
	}
	switch c.route.Guard {
	case Known, Signed:
		return nil
	case Observe:
		return c.session.Authorize(coordinator.OnCluster())
	case Secret:
		return c.session.Authorize(coordinator.OnSecret(verbs, c.path))
	case Namespace:
		return c.session.Authorize(coordinator.AnyOnNamespace(verbs, c.path.NS))
	}
	return auth.ErrDenied
}

// fail answers with err.
func (c *call) fail(err error) {
	e := shown(err, c.route.Write)
	if e.Kind == dsv.KindInternal {
		c.s.cfg.Log.Error("request failed", "request_id", c.id, "method", c.route.Method, "route", c.route.Pattern, "error", err)
	}
	if c.status == 0 { // else the answer has begun
		c.problem(e)
	}
}
