package accesscmd

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// warnOfOrdinaryToken warns if protected prefixes void rights of a new token.
func warnOfOrdinaryToken(ctx context.Context, a *cmdutil.App, r auth.TokenRequest) {
	if r.EndToEnd {
		return
	}
	protected, c := signing.KnownProtected(ctx, a)
	listing := auth.Listing{Tokens: []dsv.Token{{Prefixes: r.Prefixes, Verbs: r.Verbs, Roles: r.Roles}}}
	if len(protected) > 0 && len(r.Roles) > 0 && c != nil {
		policy, _ := c.Policy(ctx) // Without the verb observe, the roles stay unknown.
		listing.Policy.Roles = policy.Roles
	}
	for _, l := range preflight.Losses(listing, protected) {
		a.Note("warning: %s is protected, so the token %s cannot reach the secrets there: that needs --end-to-end", l.Prefix, r.Name)
	}
}
