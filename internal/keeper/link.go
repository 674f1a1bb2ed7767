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
type link struct {
	dsv.KeeperAddress
	status dsv.KeeperStatus // under Client.mu
	alarm  string           // the last one, or ""; under Client.mu

	url     string
	node    dsv.NodeID
	timeout time.Duration
	http    *http.Transport
	fresh   time.Time            // when the connection was last reopened
	seen    *tls.ConnectionState // of the last response; all responses on one connection share it
}

// newKeeperConn returns a client for the keeper t. timeout bounds a whole request. It also bounds each step of
// connecting, because the next request waits for a connection that is still being set up.
func newLink(t dsv.KeeperAddress, cfg ClientConfig, timeout time.Duration) *link {
	l := &link{KeeperAddress: t, url: "http://" + t.Addr + pathShare, node: cfg.Node, timeout: timeout, http: &http.Transport{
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
	l.status = dsv.KeeperStatus{Keeper: t.Keeper, Addr: t.Addr, Problem: "has not answered yet"}
	if cfg.TLS != nil {
		l.url, l.http.TLSClientConfig = "https://"+t.Addr+pathShare, cfg.TLS(t.Keeper)
	}
	return l
}

// get fetches the share. The caller wipes the response's body.
func (l *link) get(ctx context.Context) (answer, error) {
	return l.do(ctx, http.MethodGet, 0, "", nil)
}

// claim reserves a generation and responds like get. It returns errConflict if the same or a higher one is claimed or held.
func (l *link) claim(ctx context.Context, generation uint64, claim string) (answer, error) {
	return l.do(ctx, http.MethodPost, generation, claim, nil)
}

// put stores a share at the keeper, under a claim unless that is "". It returns errConflict if the keeper holds something else.
func (l *link) put(ctx context.Context, generation uint64, claim string, share []byte) (answer, error) {
	return l.do(ctx, http.MethodPut, generation, claim, share)
}

// do sends one request and reads the whole response. Each of its errors is one short line for users, which completes
// "the keeper does not answer: ".
func (l *link) do(ctx context.Context, method string, generation uint64, claim string, share []byte) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	if time.Since(l.fresh) >= reconnectInterval {
		l.fresh = time.Now()
		l.http.CloseIdleConnections()
	}
	if hook.FailPoint(hook.KeeperRequest, method, l.Keeper, len(share)) {
		return answer{}, hook.ErrDropped
	}
	req, err := http.NewRequestWithContext(ctx, method, l.url, bytes.NewReader(share))
	if err != nil {
		return answer{}, err
	}
	req.Header.Set(headNode, string(l.node))
	req.Header.Set(headGeneration, strconv.FormatUint(generation, 10))
	req.Header.Set(headClaim, claim)
	var a answer
	resp, err := l.http.RoundTrip(req)
	if err == nil {
		a, err = readAnswer(resp)
		if resp.TLS != nil && resp.TLS != l.seen && l.http.TLSClientConfig.VerifyConnection != nil {
			l.seen = resp.TLS
			_ = l.http.TLSClientConfig.VerifyConnection(*resp.TLS) // lets the node note when the keeper's certificate expires
		}
	}
	switch {
	case err == nil || errors.As(err, new(refusal)):
		return a, err
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return answer{}, fmt.Errorf("no answer within %v", l.timeout)
	}
	return answer{}, errors.New(clip(err.Error()))
}

// trustsPattern matches the only values of a keeper's Dsv-Trusts header that the status repeats.
var trustsText = regexp.MustCompile(`^\d{1,3} authorit(y|ies), [0-9a-f]{8}$`)

func readAnswer(resp *http.Response) (answer, error) {
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusSwitchingProtocols { // the body is the connection itself, which ignores the context
		return answer{}, errors.New("it wants to switch protocols")
	}
	body := make([]byte, MaxShare+1)
	n, err := io.ReadFull(resp.Body, body)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		clear(body)
		return answer{}, err
	}
	for _, r := range []refusal{errNotNode, errConflict, errClosed, errFull} {
		if r.status == resp.StatusCode {
			return answer{}, r
		}
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		return answer{}, fmt.Errorf("it answers with status %d", resp.StatusCode)
	}
	a := answer{digest: resp.Header.Get(headDigest), claim: resp.Header.Get(headClaim), stored: resp.StatusCode == http.StatusCreated, body: body[:n]}
	a.refuses, a.trusts = resp.Header.Get(headRefuses) == "true", trustsText.FindString(resp.Header.Get(headTrusts))
	var err1, err2 error
	a.generation, err1 = strconv.ParseUint(resp.Header.Get(headGeneration), 10, 64)
	a.claimed, err2 = strconv.ParseUint(resp.Header.Get(headClaimed), 10, 64)
	if err1 != nil || err2 != nil || n > 0 && digestOf(a.body) != a.digest {
		clear(body)
		return answer{}, errors.New("what answers there is no keeper")
	}
	return a, nil
}

var controls = regexp.MustCompile(`\p{Cc}`)

// sanitize cuts untrusted text down to one short, printable line.
func clip(s string) string {
	if len(s) > 200 {
		s = s[:200] + "…"
	}
	return controls.ReplaceAllString(strings.ToValidUTF8(s, "?"), " ")
}
