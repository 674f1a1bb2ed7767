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

// attemptTimeout bounds one request to a keeper, except for a new directory:
// see Limits.
const attemptTimeout = 3 * time.Second

// freshEvery is how often the connection to a keeper is made anew, so that changed
// certificates and authorities count on both sides.
const freshEvery = 10 * time.Second

// link is a node's way to one keeper, and what it knows of that keeper. Its callers send
// one request at a time.
type link struct {
	dsv.KeeperAddress
	status dsv.KeeperStatus // under Client.mu
	alarm  string           // the last one, or ""; under Client.mu

	url     string
	node    dsv.NodeID
	timeout time.Duration
	http    *http.Transport
	fresh   time.Time            // when the connection was made anew
	seen    *tls.ConnectionState // of the last answer; all answers on one connection share it
}

// newLink makes a link. timeout bounds one request in all, and each step of making
// a connection: the next request waits for one that is being made.
func newLink(t dsv.KeeperAddress, cfg ClientConfig, timeout time.Duration) *link {
	l := &link{KeeperAddress: t, url: "http://" + t.Addr + pathShare, node: cfg.Node, timeout: timeout, http: &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { // with it, the transport speaks HTTP/1.1 only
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

// get asks for the share. The caller wipes the answer's body.
func (l *link) get(ctx context.Context) (answer, error) {
	return l.do(ctx, http.MethodGet, 0, "", nil)
}

// claim reserves a generation and answers like get; errConflict if as high a
// one is claimed or held.
func (l *link) claim(ctx context.Context, generation uint64, claim string) (answer, error) {
	return l.do(ctx, http.MethodPost, generation, claim, nil)
}

// put hands over a share, under a claim unless that is "". errConflict: the
// keeper holds something else.
func (l *link) put(ctx context.Context, generation uint64, claim string, share []byte) (answer, error) {
	return l.do(ctx, http.MethodPut, generation, claim, share)
}

// do sends one request and reads the whole answer. Its errors are fit for a
// person: one short line that follows "the keeper does not answer: ".
func (l *link) do(ctx context.Context, method string, generation uint64, claim string, share []byte) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	if time.Since(l.fresh) >= freshEvery {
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
			_ = l.http.TLSClientConfig.VerifyConnection(*resp.TLS) // so the node learns when the keeper's certificate ends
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

// trustsText is all that status repeats of a keeper's words.
var trustsText = regexp.MustCompile(`^\d{1,3} authorit(y|ies), [0-9a-f]{8}$`)

func readAnswer(resp *http.Response) (answer, error) {
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusSwitchingProtocols { // the body is the connection itself, which no context ends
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

// clip bounds what is repeated of another's words to one printable line.
func clip(s string) string {
	if len(s) > 200 {
		s = s[:200] + "…"
	}
	return controls.ReplaceAllString(strings.ToValidUTF8(s, "?"), " ")
}
