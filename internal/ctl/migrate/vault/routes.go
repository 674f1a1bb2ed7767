package vault

import (
	"bytes"
	"context"
	"encoding/json"
)

// Namespace returns the namespace of Vault that the client's routes are relative to.
func (v *Client) Namespace() string { return v.namespace }

// Get decodes the data of a route below /v1/, if it has any. Numbers of no known type become json.Number.
func (v *Client) Get(ctx context.Context, route string, data any) (found bool, _ error) {
	answer, err := v.get(ctx, route, nil)
	if err != nil || answer.notFound() {
		return false, err
	}
	decoder := json.NewDecoder(bytes.NewReader(answer.Data))
	decoder.UseNumber()
	if err := decoder.Decode(data); err != nil {
		return false, vaultError("Vault's answer for " + route + " has an unknown form: " + err.Error())
	}
	return true, nil
}

// List returns all keys of a route below /v1/, sorted. Every route lists as a folder of KV version 1 does.
func (v *Client) List(ctx context.Context, route string) ([]string, error) {
	return (&vaultKV{vault: v}).list(ctx, route)
}
