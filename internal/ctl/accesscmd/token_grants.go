package accesscmd

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// noteGrantsOf names what a revoked token has signed, since all of that stays active.
func noteGrantsOf(ctx context.Context, a *cmdutil.App, id string) {
	grants, err := grantsOf(ctx, a, id)
	switch {
	case err != nil:
		a.Note("if this was an admin's token, the tokens that it created still work. List them with the observe right: "+
			"dsvctl token list --where created_by=token:%s", id)
	case len(grants) > 0:
		a.Note("warning: the access that this token granted stays valid. Revoke or delete any of these that should end too:\n  %s",
			strings.Join(grants, "\n  "))
	}
}

// grantsOf describes the valid tokens that a token has made, and the roles, issuers and bindings that it has written last.
func grantsOf(ctx context.Context, a *cmdutil.App, id string) ([]string, error) {
	if err := signing.KeepOrdinaryToken(a); err != nil {
		return nil, err
	}
	observer := signing.Observer(a)
	observer.Settings.NoRetry = true
	isRevoked := bytes.Contains(observer.Settings.Token.Reveal(), []byte(id)) // The audit log would report its use.
	if isRevoked {
		return nil, errors.New("no ordinary token is configured")
	}
	c, err := observer.Client()
	if err != nil {
		return nil, err
	}
	author := "token:" + id
	tokens, err := c.FindTokens(ctx, "created_by="+author)
	if err != nil {
		return nil, err
	}
	grants := lists.Map(slices.DeleteFunc(tokens, lookup.HasExpired), lookup.FormatToken)
	items, err := lookup.PolicyItems(ctx, c)
	for _, item := range items {
		if item.UpdatedBy == author {
			grants = append(grants, item.Ref.String())
		}
	}
	return grants, err
}
