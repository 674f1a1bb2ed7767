package vault

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// The parameters by which a request names another token than its own.
const (
	byText     = "token"
	byAccessor = "accessor"
)

// onToken returns the handler of a route whose body names a token by one parameter.
func onToken(parameter string, handle func(*call, *params, dsv.TokenRef) error) func(*call) error {
	return func(c *call) error {
		body, err := c.readParams(maxParams)
		if err != nil {
			return err
		}
		var ref dsv.TokenRef
		refusal := "invalid accessor"
		if parameter == byAccessor {
			ref.Accessor = body.text(parameter)
		} else {
			ref.Token = body.credential(parameter)
			refusal = "bad token"
		}
		defer ref.Token.Wipe()
		switch {
		case body.err != nil:
			return body.err
		case ref.Token.Len() == 0 && ref.Accessor == "":
			return invalid("missing %s", parameter)
		}
		err = handle(c, body, ref)
		if dsv.KindOf(err) == dsv.KindNotFound {
			return &dsv.Error{Kind: dsv.KindDenied, Code: dsv.CodeDenied, Detail: refusal + ": " + dsv.AsError(err).Detail, Err: auth.ErrExplained}
		}
		return err
	}
}

// lookupToken is POST auth/token/lookup and auth/token/lookup-accessor.
func (c *call) lookupToken(_ *params, ref dsv.TokenRef) error {
	bearer, err := c.Gateway.Logins.LookupToken(c.Context(), c.Session, ref)
	if err != nil {
		return err
	}
	return c.sendLookup(bearer, ref.Token)
}

// revokeToken is POST auth/token/revoke and auth/token/revoke-accessor.
func (c *call) revokeToken(_ *params, ref dsv.TokenRef) error {
	if err := c.Gateway.Logins.RevokeToken(c.Context(), c.Session, ref); err != nil {
		return err
	}
	return c.replyEmpty()
}
