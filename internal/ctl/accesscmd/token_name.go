package accesscmd

import (
	"context"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// tokenID returns the id of the token that an id or a unique name stands for.
func tokenID(ctx context.Context, a *cmdutil.App, name string) (string, error) {
	if auth.IsID(name) {
		return name, nil
	}
	if output.HasToken(name) {
		return "", cmdutil.Usage("revoke takes a token's id or name, not its text. The id is the 16 characters after dsv.")
	}
	if err := signing.KeepOrdinaryToken(a); err != nil {
		return "", err
	}
	named := func(ctx context.Context, c *client.Client) ([]string, error) { return lookup.TokensNamed(ctx, c, name) }
	ids, c, err := askTwoNodes(ctx, a, "the tokens of that name", named)
	if err != nil {
		a.Note("the name could not be looked up, so nothing was revoked. The token's id needs no look-up")
		return "", err
	}
	if len(ids) == 0 { // An earlier run may have revoked it, without a confirmation.
		if err := signing.ConfirmState(ctx, a, lacksToken(name)); err != nil {
			return "", err
		}
	}
	return lookup.OnlyToken(ctx, c, name, ids)
}

// lacksToken is the state after the revocation of the only token with a name.
func lacksToken(name string) signing.State {
	return func(ctx context.Context, node *client.Client) (bool, error) {
		ids, err := lookup.TokensNamed(ctx, node, name)
		return len(ids) == 0, err
	}
}
