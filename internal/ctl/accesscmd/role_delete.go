package accesscmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// confirmDeletions asks before changes delete a role or an issuer that is in use, or a binding, whose logins are then revoked. It
// names the tokens that lose a role even if it does not ask. current has the cluster's items.
func confirmDeletions(
	ctx context.Context, q cmdutil.Question, observer *client.Client, current []policyfile.Item, changes ...policyfile.Change,
) error {
	listTokens := sync.OnceValues(func() ([]dsv.Token, error) { return observer.FindTokens(ctx) })
	var names, effects []string
	for _, c := range changes {
		isCreatedAgain := slices.ContainsFunc(changes, func(other policyfile.Change) bool { return other.Ref == c.Ref && other.Action == policyfile.Create })
		if c.Action != policyfile.Delete || c.Type == auth.BindingType && isCreatedAgain { // That is an update in two steps.
			continue
		}
		if slices.ContainsFunc(current, func(i policyfile.Item) bool { return i.Ref == c.Ref && i.IsTemporary() }) { // No login ends.
			continue
		}
		users := lists.FilterMap(current, func(i policyfile.Item) (string, bool) {
			return "the " + i.Ref.String(), slices.Contains(i.Needs, c.Ref)
		})
		switch c.Type {
		case auth.BindingType:
			users = append(users, "its logins")
		case auth.RoleType:
			tokens, err := listTokens()
			if err != nil {
				return err
			}
			affected := lists.FilterMap(tokens, func(t dsv.Token) (string, bool) { return lookup.FormatToken(t), usesRole(t, c.Path) })
			if len(affected) > 0 {
				q.App.Note("warning: these tokens lose the role %s for good, even if you create it again:\n  %s", c.Path, strings.Join(affected, "\n  "))
				users = append(users, output.Pluralize(len(affected), "token"))
			}
		}
		if len(users) > 0 {
			names = append(names, c.Path)
			effects = append(effects, fmt.Sprintf("the %v will be removed from %s\n", c.Ref, strings.Join(users, ", ")))
		}
	}
	if len(names) == 0 {
		return nil
	}
	answer := names[0]
	if len(names) > 1 {
		answer = "delete"
	}
	return q.Ask(answer, "%sdeleting in %s cannot be undone", strings.Join(effects, ""), q.App.ClusterName())
}

func usesRole(t dsv.Token, role string) bool {
	return slices.Contains(t.Roles, role) && !slices.Contains(t.DeletedRoles, role) && !lookup.HasExpired(t)
}
