package api

import (
	"cmp"
	"crypto/ed25519"
	"encoding/hex"
	"net"
	"net/http"
	"strconv"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

// withDirect returns a handler that serves direct connections (those of end-to-end clients) only with the routes of
// Config.Direct, and passes all other connections to ordinary.
func (s *Server) withDirect(ordinary http.Handler) http.Handler {
	if s.cfg.Direct == nil {
		return ordinary
	}
	directRouter := newRouter([]Protocol{s.cfg.Direct}, s.serve)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if e2e.PeerKey(r.TLS) != nil {
			directRouter.ServeHTTP(w, r)
		} else {
			ordinary.ServeHTTP(w, r)
		}
	})
}

// sessionOfDirect authenticates an end-to-end client, which only names its token. key is that of its connection.
func (c *Call) sessionOfDirect(credential string, key ed25519.PublicKey) (*gateway.Session, error) {
	if c.direct == nil {
		minOffset, err := strconv.ParseInt(cmp.Or(c.Header(e2e.HeaderMinOffset), "-1"), 10, 64)
		if err != nil {
			return nil, dsv.Invalid(e2e.HeaderMinOffset, "is no offset")
		}
		c.direct = &gateway.DirectRequest{Caller: credential, Key: key, MinOffset: minOffset}
	}
	return c.Gateway.EndToEnd.AuthenticateDirect(c.ctx, c.direct, c.recorder)
}

// DirectLogin returns the part of the gateway that serves the steps of an end-to-end login on this connection.
func (c *Call) DirectLogin() (gateway.DirectLogin, error) {
	c.direct = &gateway.DirectRequest{Key: e2e.PeerKey(c.R.TLS)}
	address, _, _ := net.SplitHostPort(c.R.RemoteAddr)
	return c.Gateway.EndToEnd.DirectLogin(c.direct, address)
}

// setDirectHeaders tells an end-to-end client which CONFIG and which log offset the response reflects.
func (c *Call) setDirectHeaders(h http.Header) {
	if c.direct == nil {
		return
	}
	h[e2e.HeaderConfig] = []string{hex.EncodeToString(c.direct.ConfigSum[:])}
	if head := c.direct.Snapshot; head != nil {
		h[e2e.HeaderHoldersChanged] = []string{strconv.FormatInt(head.HoldersChangedAt, 10)}
		h[e2e.HeaderApplied] = []string{strconv.FormatInt(head.Offset, 10)}
	}
}
