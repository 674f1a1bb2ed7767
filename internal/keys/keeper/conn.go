package keeper

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
)

// attemptTimeout bounds one request to a keeper, except for a new directory: see BootstrapLimits.
const attemptTimeout = 3 * time.Second

// reconnectInterval is how often the connection to a keeper is reopened, so that changed certificates and CAs take
// effect on both sides.
const reconnectInterval = 10 * time.Second

// keeperConn is a node's HTTP client for one keeper, with that keeper's last known status. Its callers send one request
// at a time.
type keeperConn struct {
	dsv.KeeperAddress
	status dsv.KeeperStatus // under Client.mu
	alarm  string           // the last one, or ""; under Client.mu

	url         string
	node        dsv.NodeID
	timeout     time.Duration
	http        *http.Transport
	connectedAt time.Time            // when the connection was last reopened
	tlsState    *tls.ConnectionState // of the last response; all responses on one connection share it
}

// newKeeperConn returns a client for the keeper t. timeout bounds a whole request. It also bounds each step of
// connecting, because the next request waits for a connection that is still being set up.
func newKeeperConn(t dsv.KeeperAddress, cfg ClientConfig, timeout time.Duration) *keeperConn {
	kc := &keeperConn{KeeperAddress: t, url: "http://" + t.Addr + pathShare, node: cfg.Node, timeout: timeout, http: &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { // setting this disables HTTP/2
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			return cfg.Dial.TCP(ctx, addr)
		},
		TLSHandshakeTimeout:    timeout,
		MaxConnsPerHost:        1,
		DisableCompression:     true,
		MaxResponseHeaderBytes: maxHeader,
	}}
	kc.status = dsv.KeeperStatus{Keeper: t.Keeper, Addr: t.Addr, Problem: "has not answered yet"}
	if cfg.TLS != nil {
		kc.url, kc.http.TLSClientConfig = "https://"+t.Addr+pathShare, cfg.TLS(t.Keeper)
	}
	return kc
}

// get fetches the share. The caller wipes the response's body.
func (kc *keeperConn) get(ctx context.Context) (response, error) {
	return kc.do(ctx, http.MethodGet, 0, "", nil)
}

// claim reserves a generation and responds like get. It returns errConflict if the same or a higher one is claimed or held.
func (kc *keeperConn) claim(ctx context.Context, generation uint64, claim string) (response, error) {
	return kc.do(ctx, http.MethodPost, generation, claim, nil)
}

// put stores a share at the keeper, under a claim unless that is "". It returns errConflict if the keeper holds something else.
func (kc *keeperConn) put(ctx context.Context, generation uint64, claim string, share []byte) (response, error) {
	return kc.do(ctx, http.MethodPut, generation, claim, share)
}

// do sends one request and reads the whole response. Each of its errors is one short line for users, which completes
// "the keeper does not answer: ".
func (kc *keeperConn) do(ctx context.Context, method string, generation uint64, claim string, share []byte) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, kc.timeout)
	defer cancel()
	if time.Since(kc.connectedAt) >= reconnectInterval {
		kc.connectedAt = time.Now()
		kc.http.CloseIdleConnections()
	}
	if hook.FailPoint(hook.KeeperRequest, method, kc.Keeper, len(share)) {
		return response{}, hook.ErrDropped
	}
	req, err := http.NewRequestWithContext(ctx, method, kc.url, bytes.NewReader(share))
	if err != nil {
		return response{}, err
	}
	req.Header.Set(headerNode, string(kc.node))
	req.Header.Set(headerGeneration, strconv.FormatUint(generation, 10))
	req.Header.Set(headerClaim, claim)
	var a response
	resp, err := kc.http.RoundTrip(req)
	if err == nil {
		a, err = readResponse(resp)
		if resp.TLS != nil && resp.TLS != kc.tlsState && kc.http.TLSClientConfig.VerifyConnection != nil {
			kc.tlsState = resp.TLS
			_ = kc.http.TLSClientConfig.VerifyConnection(*resp.TLS) // lets the node note when the keeper's certificate expires
		}
	}
	switch {
	case err == nil || errors.As(err, new(refusal)):
		return a, err
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return response{}, fmt.Errorf("no answer within %v", kc.timeout)
	}
	return response{}, errors.New(sanitize(err.Error()))
}

// trustsPattern matches the only values of a keeper's Dsv-Trusts header that the status repeats.
var trustsPattern = regexp.MustCompile(`^\d{1,3} authorit(y|ies), [0-9a-f]{8}$`)

func readResponse(resp *http.Response) (response, error) {
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusSwitchingProtocols { // the body is the connection itself, which ignores the context
		return response{}, errors.New("it wants to switch protocols")
	}
	body := make([]byte, MaxShareSize+1)
	n, err := io.ReadFull(resp.Body, body)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		clear(body)
		return response{}, err
	}
	for _, r := range []refusal{errNotNode, errConflict, errClosed, errFull} {
		if r.status == resp.StatusCode {
			return response{}, r
		}
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		return response{}, fmt.Errorf("it answers with status %d", resp.StatusCode)
	}
	a := response{digest: resp.Header.Get(headerDigest), claim: resp.Header.Get(headerClaim), stored: resp.StatusCode == http.StatusCreated, body: body[:n]}
	a.rejectsFiles, a.trustedCAs = resp.Header.Get(headerRefuses) == "true", trustsPattern.FindString(resp.Header.Get(headerTrusts))
	var err1, err2 error
	a.generation, err1 = strconv.ParseUint(resp.Header.Get(headerGeneration), 10, 64)
	a.claimed, err2 = strconv.ParseUint(resp.Header.Get(headerClaimed), 10, 64)
	if err1 != nil || err2 != nil || n > 0 && digestOf(a.body) != a.digest {
		clear(body)
		return response{}, errors.New("what answers there is no keeper")
	}
	return a, nil
}

var controls = regexp.MustCompile(`\p{Cc}`)

// sanitize cuts untrusted text down to one short, printable line.
func sanitize(s string) string {
	if len(s) > 200 {
		s = s[:200] + "…"
	}
	return controls.ReplaceAllString(strings.ToValidUTF8(s, "?"), " ")
}
