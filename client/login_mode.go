package client

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"github.com/dsvault/dsv"
)

// checkOrdinaryJWT refuses the JWT of an end-to-end issuer, which no gateway may see. It asks a node only if the
// audience does not show the mode, for example because the identity provider has assigned it.
func (c *Client) checkOrdinaryJWT(ctx context.Context, jwt dsv.Secret) error {
	issuer, audience := issuerAndAudience(jwt.Reveal())
	if audience == "" || audience == DefaultAudience || dsv.IsClusterAudience(audience) {
		return nil
	}
	if !dsv.IsEndToEndAudience(audience) {
		if endToEnd, err := c.hasEndToEndIssuer(ctx, issuer, audience); !endToEnd {
			return err
		}
	}
	return dsv.Invalid("jwt", fmt.Sprintf("has the end-to-end audience %.200q, so it is never sent: "+
		"it needs the cluster's fingerprint, in DSV_FINGERPRINT or the context", audience))
}

// hasEndToEndIssuer asks a node whether JWTs with these claims are for an end-to-end issuer.
func (c *Client) hasEndToEndIssuer(ctx context.Context, issuer, audience string) (bool, error) {
	q := newReadCall("login", http.MethodGet, "", "/v1/login/mode?"+url.Values{"iss": {issuer}, "aud": {audience}}.Encode())
	q.mayOverlap = true
	a, err := c.doAs(ctx, q, "")
	if err != nil {
		return false, err
	}
	var mode struct {
		EndToEnd bool `json:"end_to_end"`
	}
	if err := json.Unmarshal(a.body, &mode); err != nil {
		return false, q.malformed(err)
	}
	return mode.EndToEnd, nil
}

// issuerAndAudience returns the claims iss and aud of a JWT. The audience is "" unless there is exactly one.
func issuerAndAudience(text []byte) (issuer, audience string) {
	_, rest, _ := bytes.Cut(text, []byte("."))
	encoded, _, _ := bytes.Cut(rest, []byte("."))
	payload, _ := base64.RawURLEncoding.AppendDecode(nil, encoded)
	var claims map[string]any
	_ = json.Unmarshal(payload, &claims) // The node reports what is wrong with a malformed JWT.
	named := claims["aud"]
	if list, ok := named.([]any); ok && len(list) == 1 {
		named = list[0]
	}
	issuer, _ = claims["iss"].(string)
	audience, _ = named.(string)
	return issuer, audience
}
