package v1

import (
	"net/http"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// maxNames bounds a list of roles or verbs in a request.
const maxNames = 128

// createChild is POST /v1/token/children.
func (c call) createChild() error {
	var q dsv.ChildRequest
	var seconds uint64
	field := func(d *decoder, name string) error {
		switch name {
		case "roles":
			return d.nonEmptyNames(name, &q.Roles)
		case "verbs":
			return d.nonEmptyNames(name, &q.Verbs)
		case "namespace":
			text, err := d.text(name)
			if err != nil {
				return err
			}
			return q.Namespace.UnmarshalText([]byte(text)) // It refuses "", which would keep all namespaces.
		}
		return intoVariables(map[string]any{"ttl_seconds": &seconds})(d, name)
	}
	if c.R.ContentLength != 0 {
		if err := c.jsonBody(0, field); err != nil {
			return err
		}
	}
	q.Life = time.Duration(min(seconds, uint64(auth.MaxTTL/time.Second))) * time.Second
	return c.replyToken(c.Gateway.Logins.CreateChild(c.Context(), c.Session, q))
}

// nonEmptyNames reads a list of strings. It refuses an empty list, which would give all rights to a caller who asked
// for none.
func (d *decoder) nonEmptyNames(field string, names *[]string) error {
	err := d.array(field, maxNames, func() error {
		name, err := d.text(field)
		*names = append(*names, name)
		return err
	})
	if err == nil && len(*names) == 0 {
		return dsv.Invalid(field, "is empty: name at least one, or leave it out to keep all")
	}
	return err
}

// revokeSelf is POST /v1/token/revoke.
func (c call) revokeSelf() error {
	if err := c.Gateway.Logins.RevokeSelf(c.Context(), c.Session); err != nil {
		return err
	}
	return c.SendEmpty(http.StatusNoContent)
}

// lookupChild is POST /v1/token/children/lookup.
func (c call) lookupChild() error {
	ref, err := c.tokenRef()
	defer ref.Token.Wipe()
	if err != nil {
		return err
	}
	found, err := c.Gateway.Logins.LookupToken(c.Context(), c.Session, ref)
	if err != nil {
		return err
	}
	return c.reply(found.Identity(), nil)
}

// revokeChild is POST /v1/token/children/revoke.
func (c call) revokeChild() error {
	ref, err := c.tokenRef()
	defer ref.Token.Wipe()
	if err != nil {
		return err
	}
	if err := c.Gateway.Logins.RevokeToken(c.Context(), c.Session, ref); err != nil {
		return err
	}
	return c.SendEmpty(http.StatusNoContent)
}

// tokenRef reads a body that names a token. The caller wipes its text.
func (c call) tokenRef() (ref dsv.TokenRef, err error) {
	err = c.jsonBody(0, func(d *decoder, name string) (err error) {
		if name != "token" {
			return intoVariables(map[string]any{"accessor": &ref.Accessor})(d, name)
		}
		ref.Token, err = d.secretText(name, dsv.MaxJWT)
		return err
	})
	return ref, err
}
