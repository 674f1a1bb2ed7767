package api

import (
	"cmp"
	"crypto/ed25519"
	"encoding/hex"
	"net/http"
	"strconv"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

// withEndToEnd returns a handler that serves the connections of end-to-end clients only with the routes of
// Config.EndToEnd, and passes all other connections to ordinary.
func (s *Server) withEndToEnd(ordinary http.Handler) http.Handler {
	if s.cfg.EndToEnd == nil {
		return ordinary
	}
	endToEndRouter := newRouter([]Protocol{s.cfg.EndToEnd}, s.serve)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if e2e.PeerKey(r.TLS) != nil {
			endToEndRouter.ServeHTTP(w, r)
		} else {
			ordinary.ServeHTTP(w, r)
		}
	})
}

// sessionOfEndToEnd authenticates an end-to-end client, which only names its token. key is that of its connection.
func (c *Call) sessionOfEndToEnd(credential string, key ed25519.PublicKey) (*gateway.Session, error) {
	if c.endToEnd == nil {
		minOffset, err := strconv.ParseInt(cmp.Or(c.Header(e2e.HeaderMinOffset), "-1"), 10, 64)
		if err != nil {
			return nil, dsv.Invalid(e2e.HeaderMinOffset, "is no offset")
		}
		c.endToEnd = &gateway.EndToEndRequest{Caller: credential, Key: key, MinOffset: minOffset}
	}
	return c.Gateway.EndToEnd.Authenticate(c.ctx, c.endToEnd, c.recorder)
}

// EndToEndLogin returns the part of the gateway that serves the steps of an end-to-end login on this connection.
func (c *Call) EndToEndLogin() (gateway.EndToEndLogin, error) {
	c.endToEnd = &gateway.EndToEndRequest{Key: e2e.PeerKey(c.R.TLS)}
	return c.Gateway.EndToEnd.Login(c.endToEnd, c.clientAddress())
}

// setEndToEndHeaders tells an end-to-end client which CONFIG and which log offset the response reflects.
func (c *Call) setEndToEndHeaders(h http.Header) {
	if c.endToEnd == nil {
		return
	}
	h[e2e.HeaderConfig] = []string{hex.EncodeToString(c.endToEnd.ConfigSum[:])}
	if head := c.endToEnd.Snapshot; head != nil {
		h[e2e.HeaderHoldersChanged] = []string{strconv.FormatInt(head.HoldersChangedAt, 10)}
		h[e2e.HeaderApplied] = []string{strconv.FormatInt(head.Offset, 10)}
	}
}
