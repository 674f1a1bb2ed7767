// Package ui serves the pages of the web console on the API port. They are public, also on a sealed node.
package ui

import (
	"net/http"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/console"
	"github.com/dsvault/dsv/internal/node/api"
	v1 "github.com/dsvault/dsv/internal/node/api/v1"
)

var errNoFile = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "no such page: the console is at "+console.Path)

// Protocol is the console, for [api.Config.Protocols].
type Protocol struct{ Site *console.Site }

// Routes returns the routes of the pages.
func (p Protocol) Routes() []api.Route {
	return []api.Route{
		{Method: http.MethodGet, Pattern: "/ui", Guard: api.Public, Handle: redirect},
		{Method: http.MethodHead, Pattern: "/ui", Guard: api.Public, Handle: redirect},
		{Method: http.MethodGet, Pattern: console.Path + "*", Guard: api.Public, Handle: p.sendFile},
		{Method: http.MethodHead, Pattern: console.Path + "*", Guard: api.Public, Handle: p.sendFile},
	}
}

// Token returns no token, because no route needs one.
func (Protocol) Token(http.Header) (token string, sent bool) { return "", false }

// ParsePath returns the zero path, because no route names a secret.
func (Protocol) ParsePath(*api.Call) (dsv.Path, error) { return dsv.Path{}, nil }

// WriteError answers in plain text.
func (Protocol) WriteError(c *api.Call, e *dsv.Error) {
	_ = c.Send(e.Kind.Status(), "text/plain; charset=utf-8", []byte(e.Detail+"\n"))
}

func redirect(c *api.Call) error {
	c.W.Header().Set("Location", console.Path)
	return c.SendEmpty(http.StatusFound)
}

func (p Protocol) sendFile(c *api.Call) error {
	h := c.W.Header()
	body, found := p.Site.File(h, c.R)
	if !found {
		return errNoFile
	}
	return c.Send(http.StatusOK, h.Get("Content-Type"), body)
}

// Helpers is the protocol of [console.ParsePath] and [console.AskPath]. It has the tokens and errors of the native one.
type Helpers struct{ v1.Protocol }

// Routes returns the routes, which take any valid token.
func (Helpers) Routes() []api.Route {
	return []api.Route{
		{Method: http.MethodPost, Pattern: console.ParsePath + "{name}", Guard: api.Authenticated, Handle: parse},
		{Method: http.MethodPost, Pattern: console.AskPath + "{name}", Guard: api.Authenticated, Handle: ask},
	}
}

func parse(c *api.Call) error {
	body, err := c.ReadBody(console.MaxParseBody, "the text")
	if err != nil {
		return err
	}
	defer body.Wipe()
	answer, err := console.Parse(c.Param("name"), body.Reveal())
	if err != nil {
		return err
	}
	defer clear(answer)
	return c.Send(http.StatusOK, "application/json", answer)
}
