// Package vaulttoken makes and renews tokens through Vault's API, for tests that otherwise use DSV's own client.
package vaulttoken

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// Post sends a body to auth/token/ROUTE, and returns the token in the answer.
func Post(ctx context.Context, as *client.Client, route, body string) (dsv.Secret, error) {
	_, raw, err := as.Raw(ctx, client.RawRequest{Method: http.MethodPost, Path: "/v1/auth/token/" + route, Body: []byte(body)})
	if err != nil {
		return dsv.Secret{}, err
	}
	var answer struct {
		Auth struct {
			Token string `json:"client_token"`
		}
	}
	err = json.Unmarshal(raw, &answer)
	return dsv.SecretOf([]byte(answer.Auth.Token)), err
}
