package v1

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// login is POST /v1/login.
func (c call) login() error {
	var q dsv.LoginRequest
	defer func() { q.JWT.Wipe() }()
	if err := c.credentialBody("jwt", &q.JWT, map[string]any{"issuer": &q.Issuer, "binding": &q.Binding}); err != nil {
		return err
	}
	q.Issuer, q.Binding = auth.LoginNames(q.Issuer, q.Binding, c.Gateway.Access.HasIssuer)
	return c.replyToken(c.Gateway.Logins.Login(c.Context(), q))
}

// loginMode is GET /v1/login/mode.
func (c call) loginMode() error {
	claims := c.R.URL.Query()
	endToEnd, err := c.Gateway.Access.HasEndToEndIssuer(claims.Get("iss"), claims.Get("aud"))
	if err != nil {
		return err
	}
	return c.Send(http.StatusOK, mediaJSON, fmt.Appendf(nil, `{"end_to_end":%t}`, endToEnd))
}

// loginAppRole is POST /v1/login/approle.
func (c call) loginAppRole() error {
	var roleID string
	var secretID dsv.Secret
	defer func() { secretID.Wipe() }()
	if err := c.credentialBody("secret_id", &secretID, map[string]any{"role_id": &roleID}); err != nil {
		return err
	}
	return c.replyToken(c.Gateway.Logins.LoginAppRole(c.Context(), roleID, secretID, auth.Lifetime{}))
}

// credentialBody reads a JSON body that must have one secret field, which the caller wipes. others is as in
// intoVariables.
func (c call) credentialBody(field string, credential *dsv.Secret, others map[string]any) error {
	err := c.jsonBody(0, func(d *decoder, name string) (err error) {
		if name != field {
			return intoVariables(others)(d, name)
		}
		*credential, err = d.secretText(name, dsv.MaxJWT)
		return err
	})
	if err == nil && credential.Len() == 0 {
		return dsv.Invalid(field, "is missing")
	}
	return err
}

// replyToken answers with a new token, or returns err. The token's text needs no escapes, and bypasses the JSON
// encoder, whose buffers cannot be wiped.
func (c call) replyToken(l dsv.Login, err error) error {
	if err != nil {
		return err
	}
	defer l.Token.Wipe()
	c.MarkLoggedIn()
	described, err := json.Marshal(l)
	if err != nil {
		return err
	}
	body := slices.Concat([]byte(`{"token":"`), l.Token.Reveal(), []byte(`",`), described[1:])
	defer clear(body)
	return c.Send(http.StatusOK, mediaJSON, body)
}
