package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
)

// CodeUnreachable is the code of an error that arose because no node answered.
const CodeUnreachable dsv.Code = "unreachable"

// maxResponseSize is the most bytes that are read of a response body.
const maxResponseSize = 64 << 20

// call is one request, independent of the node that it is sent to.
type call struct {
	resent bool // the transport has resent the request by itself, after a reused connection broke

	op          string // such as "create", for errors
	name        string // namespace:key or another name, for errors
	isOtherName bool   // name is that of neither a namespace nor a secret
	method      string
	url         string // path and query
	header      http.Header
	body        []byte
	read        bool // the call changes nothing
	singleRound bool // the call asks for the present state, so each endpoint is tried at most once

	// mayOverlap means that two nodes may work on the call at once. Among the writes, this holds for single
	// transactions, which the log decides once for each idempotency key. It does not hold for calls that take long by
	// design, or in which a node answers about itself.
	mayOverlap bool
	// refusalsNotStored means that the log keeps no refusal under the idempotency key. So the refusal of one try does
	// not show the outcome of an earlier one.
	refusalsNotStored bool

	// keepsConnecting means that a try waits for its connection beyond its time, because the detector decides when to
	// leave the node. In a busy cluster, a new handshake would only queue behind this one.
	keepsConnecting bool

	extraTime time.Duration // is added to both timeouts
	valueNS   dsv.Namespace // the namespace of the values in the body; zero if it cannot have any

	atHolders func(context.Context, Holders) error // replaces the request for an end-to-end client
}

// isIdempotent reports whether q is safe to send again even if an earlier try has taken effect.
func (q *call) isIdempotent() bool { return q.read || q.header["Idempotency-Key"] != nil }

// namespace returns the namespace that q is about, or the zero Namespace.
func (q *call) namespace() dsv.Namespace {
	if q.name == "" || q.isOtherName {
		return namespaceIn(q.url)
	}
	name, _, _ := strings.Cut(q.name, ":")
	ns, _ := dsv.ParseNamespace(name) // The tree of all namespaces gives the zero Namespace.
	return ns
}

// newReadCall returns a call that changes nothing, and so can always be retried. A POST may still start work at a node,
// so the caller has to set mayOverlap for it.
func newReadCall(op, method, name, url string) *call {
	q := &call{op: op, name: name, method: method, url: url, header: make(http.Header, 4), read: true}
	q.mayOverlap = method != http.MethodPost
	return q
}

// response is a successful (2xx) response of a node.
type response struct {
	status   int
	header   http.Header
	body     []byte
	position dsv.Position // its offset is -1 if the node sent none
	lag      time.Duration
}

// Answered is the cause inside an error that a node or a proxy has responded with. Get it with [errors.As].
type Answered struct {
	Endpoint  string // the endpoint that responded, as "https://host:port"; empty in end-to-end mode, where several have
	Status    int
	RequestID string
	fromNode  bool // a node has sent this error, not a proxy
}

func (a *Answered) Error() string {
	if a.Endpoint == "" && a.RequestID != "" {
		return "request " + a.RequestID
	}
	text := "HTTP " + strconv.Itoa(a.Status)
	if !a.fromNode {
		return strings.TrimSpace(text + " " + http.StatusText(a.Status))
	}
	return text + ", request " + a.RequestID
}

// try sends q to one node. Its time begins again once it has a connection, so that a handshake with a busy node does
// not use up the time for the response.
func (c *Client) try(ctx context.Context, endpoint string, q *call) (*response, *dsv.Error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := c.cfg.AttemptTimeout + q.extraTime
	timeout := time.AfterFunc(limit, func() { cancel(context.DeadlineExceeded) })
	defer timeout.Stop()
	sent := false
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) {
			if q.keepsConnecting {
				timeout.Reset(limit + connectTimeout)
			}
		},
		GotConn: func(httptrace.GotConnInfo) {
			timeout.Reset(limit)
			q.resent, sent = q.resent || sent, true
		},
	})
	src := &requestBody{b: q.body}
	defer src.stop()
	req, err := http.NewRequestWithContext(ctx, q.method, endpoint+q.url, nil)
	if err != nil {
		return nil, dsv.Invalid("endpoint", "does not form a valid URL")
	}
	if size := int64(len(q.body)); size > 0 {
		req.Body, req.ContentLength = io.NopCloser(io.NewSectionReader(src, 0, size)), size
		if q.isIdempotent() { // This lets the transport itself retry after a reused connection has died.
			req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(src, 0, size)), nil }
		}
	}
	req.Header = q.header
	var resp *http.Response
	if c.cfg.HTTPClient != nil {
		resp, sent, err = c.sendWithHTTPClient(req)
	} else {
		sender := http.Client{Transport: c.ca.transport(), CheckRedirect: noRedirect}
		resp, err = sender.Do(req)
	}
	if errors.Is(err, context.Canceled) { // A RoundTripper of the caller may not report the cause.
		err = cmp.Or(context.Cause(ctx), err)
	}
	if err != nil {
		return nil, unreachableError(q, endpoint, sent, err)
	}
	c.reportLag(resp.Header)
	return readResponse(q, endpoint, resp)
}

// sendWithHTTPClient sends req with Config.HTTPClient under the rules of the built-in transport: no redirect is
// followed, and only a node gets the token. sent reports whether req may have reached the server.
func (c *Client) sendWithHTTPClient(req *http.Request) (resp *http.Response, sent bool, err error) {
	ctx, refuse := context.WithCancelCause(req.Context()) // ends with the attempt's context
	traced := false
	var notANode error
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { traced = true },
		GotConn: func(got httptrace.GotConnInfo) {
			if conn, ok := got.Conn.(*tls.Conn); ok {
				notANode = verifyNode(c.cfg.Node)(conn.ConnectionState())
			}
			if notANode != nil {
				refuse(notANode)
				_ = got.Conn.Close() // the request has not been written yet
				return
			}
			sent = true
		},
	})
	sender := *c.cfg.HTTPClient
	sender.CheckRedirect = noRedirect
	resp, err = sender.Do(req.WithContext(ctx))
	if err != nil && notANode != nil {
		err = notANode
	}
	return resp, sent || !traced, err // a RoundTripper that reports no connections may have sent req
}

// lagOf returns the value of the header DSV-Lag, or 0 if there is none.
func lagOf(header http.Header) time.Duration {
	millis, _ := strconv.ParseInt(header.Get("Dsv-Lag"), 10, 64)
	return time.Duration(millis) * time.Millisecond
}

func (c *Client) reportLag(header http.Header) {
	if c.cfg.Lagging != nil && lagOf(header) > 0 {
		c.cfg.Lagging(lagOf(header))
	}
}

// noRedirect keeps the token from going to an address that the caller has not named.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// readResponse reads and closes resp. Anything but a 2xx response from a node is an error.
func readResponse(q *call, endpoint string, resp *http.Response) (*response, *dsv.Error) {
	defer resp.Body.Close()
	b, err := readAll(resp)
	if err != nil {
		return nil, unreachableError(q, endpoint, true, err)
	}
	if resp.StatusCode/100 != 2 || resp.Header.Get("DSV-Code") == "" {
		return nil, errorFromResponse(q, endpoint, resp, b)
	}
	return newResponse(resp.StatusCode, resp.Header, b), nil
}

func newResponse(status int, header http.Header, body []byte) *response {
	position, err := dsv.ParsePosition(header.Get("DSV-Position"))
	if err != nil {
		position.Offset = -1
	}
	return &response{status, header, body, position, lagOf(header)}
}

// errorFromResponse returns the error in a response. A response without DSV-Code comes from a proxy, a login page or
// another server, so its status says nothing about a secret.
func errorFromResponse(q *call, endpoint string, resp *http.Response, body []byte) *dsv.Error {
	h := resp.Header
	code := dsv.Code(h.Get("DSV-Code"))
	e := dsv.E(dsv.KindOfStatus(resp.StatusCode), code, http.StatusText(resp.StatusCode))
	if code == "" {
		e = dsv.E(dsv.KindInternal, dsv.CodeInternal, endpoint+" does not answer as a DSV node does: check the address, and any proxy in front of it")
		if h.Get("DSV-Position") != "" {
			e.Detail = "a proxy at " + endpoint + " drops the header DSV-Code: have it pass all headers"
		}
		if !q.read && resp.StatusCode >= 500 { // a proxy does not know what the node did
			e.Kind, e.Code = dsv.KindUnknownOutcome, dsv.CodeOutcomeUnknown
		}
	} else {
		e.Gone = dsv.Gone(h.Get("DSV-Gone"))
		e.MovedTo = h.Get("DSV-Moved-To")
		var p dsv.Problem
		if json.Unmarshal(body, &p) == nil { // an answer to HEAD has no body
			e = p.AsError(resp.StatusCode)
		}
		e.Code = code
	}
	if code == dsv.CodePathDecoded { // Callers take KindNotFound for an absent secret.
		e = dsv.E(dsv.KindInternal, code, "the node got the namespace with / in place of %2F. "+
			"Have the proxy at "+endpoint+" pass paths unchanged: in nginx, remove the / at the end of proxy_pass")
	}
	if code == dsv.CodeNoRoute {
		e.Kind = dsv.KindInternal
	}
	if seconds, err := strconv.ParseUint(h.Get("Retry-After"), 10, 16); err == nil && e.RetryAfter == 0 {
		e.RetryAfter = time.Duration(seconds) * time.Second // A proxy's response, or one to HEAD, has only the header.
	}
	e.Op, e.Path = q.op, q.name
	e.Err = &Answered{Endpoint: endpoint, Status: resp.StatusCode, RequestID: h.Get("X-Request-Id"), fromNode: code != ""}
	return e
}

// unreachableError returns the error for a try that got no complete response. If a write was sent, its outcome is
// unknown.
func unreachableError(q *call, endpoint string, sent bool, cause error) *dsv.Error {
	e := dsv.E(dsv.KindUnavailable, CodeUnreachable, "no connection to "+endpoint)
	if sent {
		e.Detail = "no answer from " + endpoint
	}
	if sent && !q.read {
		e.Kind = dsv.KindUnknownOutcome
	}
	if u, ok := errors.AsType[*url.Error](cause); ok {
		cause = u.Err // it repeats the address
	}
	if errors.Is(cause, context.DeadlineExceeded) {
		cause = errors.New("it took too long")
	}
	e.Op, e.Path, e.Err = q.op, q.name, cause
	return e
}

func readAll(resp *http.Response) ([]byte, error) {
	if resp.StatusCode == http.StatusSwitchingProtocols { // The body is then the connection itself, and no context cancels a read of it.
		return nil, errors.New("client: it wants to switch protocols")
	}
	limit := maxResponseSize + 1
	if n := resp.ContentLength; n >= 0 && n <= maxResponseSize {
		limit = int(n)
	}
	b, err := dsv.ReadSecret(resp.Body, limit)
	if b.Len() > maxResponseSize {
		err = errors.New("client: answer larger than 64 MiB")
	}
	return b.Reveal(), err
}

// requestBody is a request body that cannot be read after stop. The transport may still hold the body after the
// response has arrived, while the caller wipes the bytes.
type requestBody struct {
	mu sync.Mutex
	b  []byte
}

func (s *requestBody) stop() {
	s.mu.Lock()
	s.b = nil
	s.mu.Unlock()
}

func (s *requestBody) ReadAt(p []byte, at int64) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return bytes.NewReader(s.b).ReadAt(p, at)
}

// fetch makes a call and decodes the JSON of its response into v. After an error it returns the zero response.
func (c *Client) fetch(ctx context.Context, q *call, v any) (response, error) {
	a, err := c.do(ctx, q)
	if err != nil {
		return response{}, err
	}
	defer clear(a.body) // it may hold a value
	if err := json.Unmarshal(a.body, v); err != nil {
		return response{}, q.malformed(err)
	}
	return *a, nil
}

// malformed returns the error for a response that does not have the form that the API specifies.
func (q *call) malformed(cause error) error {
	return &dsv.Error{Kind: dsv.KindInternal, Code: dsv.CodeInternal, Op: q.op, Path: q.name,
		Detail: "the answer does not have the form that the API specifies", Err: cause}
}
