// Package e2e has the routes by which a node serves end-to-end clients. Such a client does the gateway's work
// itself: it opens a connection to each holder, and sends or fetches that holder's shards. Its requests pass the
// same pipeline as all others, including the quotas and the audit log. Start with [Protocol.Routes].
package e2e

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

// Protocol is the protocol for [api.Config.EndToEnd].
type Protocol struct {
	api.Protocol // the native protocol, which parses paths and writes errors

	// Addresses returns host:port of each member's API.
	Addresses func() map[dsv.NodeID]string
}

// Token returns the name of the caller's token.
func (Protocol) Token(h http.Header) (name string, sent bool) {
	if names := h[e2e.HeaderCaller]; len(names) == 1 {
		return names[0], true
	}
	return "", false
}

// Routes returns the routes that package protocol/e2e defines, and the native routes that end-to-end clients may use.
func (p Protocol) Routes() []api.Route {
	native := slices.DeleteFunc(p.Protocol.Routes(), func(r api.Route) bool {
		if r.Method == http.MethodPost {
			return r.Pattern != e2e.PathSettings
		}
		return r.Method != http.MethodGet || !slices.Contains(e2e.NativeRoutes(), r.Pattern)
	})
	return append(native,
		api.Route{Method: http.MethodGet, Pattern: e2e.PathConfig, Guard: api.Signed, Handle: p.config},
		loginRoute(e2e.PathLoginKeys, gateway.EndToEndLogin.Keys),
		loginRoute(e2e.PathLoginTerms, gateway.EndToEndLogin.Terms),
		loginRoute(e2e.PathLoginEndorse, gateway.EndToEndLogin.Endorse),
		multipartRoute(e2e.PathRead, read),
		multipartRoute(e2e.PathPrepare, prepare),
		multipartRoute(e2e.PathCommit, commit),
		messageRoute(e2e.PathRights, gateway.EndToEndSession.Rights),
		messageRoute(e2e.PathCopy, gateway.EndToEndSession.Copy),
		messageRoute(e2e.PathKey, gateway.EndToEndSession.Key),
		messageRoute(e2e.PathBegin, gateway.EndToEndSession.Begin),
		messageRoute(e2e.PathOutcome, gateway.EndToEndSession.Outcome),
		messageRoute(e2e.PathChild, gateway.EndToEndSession.Child),
		messageRoute(e2e.PathLookup, gateway.EndToEndSession.Lookup),
		messageRoute(e2e.PathRevoke, gateway.EndToEndSession.Revoke),
	)
}

func (p Protocol) config(c *api.Call) error {
	configs, err := c.Gateway.EndToEnd.Configs()
	return send(c, e2e.Cluster{Configs: configs, Addresses: p.Addresses()}, err)
}

// multipartRoute returns a route whose handler gets the decoded message and the binary parts that follow it. They are
// wiped when it returns.
func multipartRoute[Q any](path string, handle func(*api.Call, gateway.EndToEndSession, Q, [][]byte) error) api.Route {
	return api.Route{Method: http.MethodPost, Pattern: path, Guard: api.Authenticated, Handle: func(c *api.Call) error {
		return receive(c, e2e.MaxBody, func(q Q, parts [][]byte) error {
			return handle(c, c.Gateway.EndToEnd.For(c.Session), q, parts)
		})
	}}
}

// loginRoute returns the route for one step of an end-to-end login. It needs no token.
func loginRoute[A any](path string, serve func(gateway.EndToEndLogin, context.Context, e2e.Login) (A, error)) api.Route {
	return api.Route{Method: http.MethodPost, Pattern: path, Guard: api.Signed, Handle: func(c *api.Call) error {
		member, err := c.EndToEndLogin()
		if err != nil {
			return err
		}
		return receive(c, e2e.MaxLoginBody, func(q e2e.Login, _ [][]byte) error {
			response, err := serve(member, c.Context(), q)
			if err == nil && path != e2e.PathLoginKeys { // Anybody gets the keys.
				c.MarkLoggedIn()
			}
			return send(c, response, err)
		})
	}}
}

// receive reads a body of at most limit bytes, calls handle with its message and its other parts, and wipes it.
func receive[Q any](c *api.Call, limit int, handle func(Q, [][]byte) error) error {
	body, err := c.ReadBody(limit, "body")
	if err != nil {
		return err
	}
	defer body.Wipe()
	parts, err := e2e.Split(body.Reveal())
	if err != nil {
		return err
	}
	var q Q
	if err := e2e.Decode(parts[0], &q); err != nil {
		return err
	}
	return handle(q, parts[1:])
}

// messageRoute returns a route that takes one message and answers with one.
func messageRoute[Q, A any](path string, serve func(gateway.EndToEndSession, context.Context, Q) (A, error)) api.Route {
	return multipartRoute(path, func(c *api.Call, h gateway.EndToEndSession, q Q, _ [][]byte) error {
		response, err := serve(h, c.Context(), q)
		return send(c, response, err)
	})
}

func read(c *api.Call, h gateway.EndToEndSession, q e2e.Read, _ [][]byte) error {
	got, err := h.Read(c.Context(), q)
	defer crypt.Wipe(got.Shards)
	progress, _ := json.Marshal(got.Progress) // Plain fields always encode.
	return send(c, got.Items, err, append([][]byte{progress}, got.Shards...)...)
}

func prepare(c *api.Call, h gateway.EndToEndSession, q e2e.Prepare, parts [][]byte) error {
	if len(parts) == 0 {
		return e2e.ErrMalformed
	}
	// A client may exit once w other holders have acknowledged. This holder should still store its shard, so the
	// prepare ignores cancellation.
	deadline, _ := c.Context().Deadline()
	ctx, cancel := context.WithDeadline(context.WithoutCancel(c.Context()), deadline)
	defer cancel()
	ack, err := h.Prepare(ctx, q, parts[0], parts[1:], c.MaxValue())
	return send(c, ack, err)
}

func commit(c *api.Call, h gateway.EndToEndSession, q e2e.Commit, parts [][]byte) error {
	if len(parts) != 1 {
		return e2e.ErrMalformed
	}
	result, err := h.Commit(c.Context(), q, parts[0])
	return send(c, result, err)
}

// send answers with a message and further parts, or returns err.
func send(c *api.Call, message any, err error, parts ...[]byte) error {
	if err != nil {
		return err
	}
	body := e2e.Encode(message, parts...)
	defer clear(body)
	return c.Send(http.StatusOK, e2e.MediaType, body)
}
