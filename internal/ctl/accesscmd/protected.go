package accesscmd

import (
	"context"
	"slices"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// warnOfOrdinaryBindings warns if protected prefixes void rights of the bindings that were just written.
func warnOfOrdinaryBindings(ctx context.Context, a *cmdutil.App, changes []policyfile.Change) {
	var ids []string
	for _, change := range changes {
		if change.Type == auth.BindingType && len(change.Setting.GetValue()) > 0 {
			ids = append(ids, change.Setting.GetId())
		}
	}
	if len(ids) == 0 {
		return
	}
	protected, c := signing.KnownProtected(ctx, a)
	if len(protected) == 0 || c == nil {
		return
	}
	policy, _ := c.Policy(ctx) // Without the verb observe, the roles stay unknown.
	for _, l := range preflight.Losses(auth.Listing{Policy: policy}, protected) {
		if slices.Contains(ids, l.ID) {
			a.Note("warning: %s is protected, so the binding %s cannot reach the secrets there: that needs an end-to-end issuer", l.Prefix, l.Name)
		}
	}
}
