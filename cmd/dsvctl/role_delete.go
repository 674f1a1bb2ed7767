package main

import (
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/cli/policyfile"
	"github.com/dsvault/dsv/internal/cli/terminal"
)

const deleteRoleYesHelp = "at a terminal, do not ask before deleting a role that tokens have"

// confirmRoleLoss names the tokens that lose a role by some changes, and then asks unless yes is set. It asks no
// script, because those of earlier releases give no --yes.
func confirmRoleLoss(ctx context.Context, a *app, observer *client.Client, yes bool, changes ...policyfile.Change) error {
	deleted := lists.Pick(changes, func(c policyfile.Change) (string, bool) {
		return c.Path, c.Action == policyfile.Delete && c.Type == auth.RoleType
	})
	if len(deleted) == 0 {
		return nil
	}
	tokens, err := observer.FindTokens(ctx)
	if err != nil {
		return err
	}
	var inUse []string
	for _, role := range deleted {
		losers := lists.Pick(tokens, func(t dsv.Token) (string, bool) { return tokenLine(t), usesRole(t, role) })
		if len(losers) > 0 {
			inUse = append(inUse, role)
			a.note("warning: these tokens lose the role %s for good, even if you create it again:\n  %s", role, strings.Join(losers, "\n  "))
		}
	}
	if len(inUse) == 0 || !terminal.Interactive(a.stdin, a.stdout) {
		return nil
	}
	a.waiting.End()
	return a.confirmName(ctx, "deleting a role in "+a.clusterName()+" cannot be undone", strings.Join(inUse, ","), yes)
}

func usesRole(t dsv.Token, role string) bool {
	return slices.Contains(listOr(t.Roles, t.Role), role) && !slices.Contains(t.DeletedRoles, role) && !hasExpired(t)
}
