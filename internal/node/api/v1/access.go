package v1

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// who is GET /v1/access/who.
func (c call) who() error {
	path, err := dsv.ParsePath(c.query.Get("namespace"), c.query.Get("key"))
	if err != nil {
		return err
	}
	rights, next, err := c.Gateway.Access.WhoCanAccess(c.Context(), c.Session, path, c.query.Get("after"))
	return c.reply(struct {
		Rights []dsv.Rights `json:"rights"`
		Next   string       `json:"next"`
	}{rights, next}, err)
}

// explain is GET /v1/access/explain.
func (c call) explain() error {
	path, err := dsv.ParsePath(c.query.Get("namespace"), c.query.Get("key"))
	if err != nil {
		return err
	}
	who := dsv.Subject{Token: c.query.Get("token"), Binding: c.query.Get("binding"), Role: c.query.Get("role")}
	given := lists.Count([]string{"token", "binding", "role"}, c.query.Has)
	if given > 1 || given == 1 && who == (dsv.Subject{}) { // An empty name must not get the caller's own rights as the response.
		return dsv.Invalid("", "name one token, binding or role, or none for the caller")
	}
	return c.reply(c.Gateway.Access.Explain(c.Context(), c.Session, path, who))
}
