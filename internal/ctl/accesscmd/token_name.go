package accesscmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// tokenID returns the id of the token that an id or a unique name stands for. Of several nodes two must agree, since
// a compromised one could name another token, and so spare the one that is to be revoked.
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
	observer := signing.Observer(a)
	nodes := slices.Compact(slices.Sorted(slices.Values(a.Settings.Addr)))
	observer.Settings.NoRetry = len(nodes) > 1
	var failed error
	seen := map[string]bool{}
	for _, node := range nodes {
		observer.Settings.Addr = contexts.Addrs{node}
		var ids []string
		c, err := observer.Client()
		if err == nil {
			ids, err = lookup.TokensNamed(ctx, c, name)
		}
		if err != nil {
			failed = cmp.Or(failed, err)
			continue
		}
		answer := strings.Join(ids, ", ")
		if !seen[answer] && len(nodes) > 1 {
			seen[answer] = true
			continue
		}
		if len(ids) == 0 { // An earlier run may have revoked it, without a confirmation.
			if err := signing.ConfirmState(ctx, a, lacksToken(name)); err != nil {
				return "", err
			}
		}
		return lookup.OnlyToken(ctx, c, name, ids)
	}
	a.Note("the name could not be looked up, so nothing was revoked. The token's id needs no look-up")
	if failed == nil {
		failed = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "no two nodes agree on the tokens of that name")
	}
	return "", failed
}

// lacksToken is the state after the revocation of the only token with a name.
func lacksToken(name string) signing.State {
	return func(ctx context.Context, node *client.Client) (bool, error) {
		ids, err := lookup.TokensNamed(ctx, node, name)
		return len(ids) == 0, err
	}
}
