package accesscmd

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

func accessGrant(a *cmdutil.App) *cobra.Command {
	var to recipientFlags
	var spec policyfile.TemporarySpec
	var q cmdutil.Question
	cmd := signing.Command(a, &cobra.Command{
		Use: "grant ROLE", Short: "Give a person, a group or a token a role for a limited time", Args: cmdutil.Args(1, 1),
		Long: `Give a person, a group or a token a role for a limited time. Their logins and
child tokens have the role at once, beside their own rights, and lose it when
the time is up. A person must be able to log in already.

This makes a temporary binding. binding list shows it until it ends, and binding
delete ends it early. Another grant of the same role to the same recipient
replaces it. Access files neither hold nor change it.

It needs an admin token, and a token with the observe right.`,
		Example: `  dsvctl access grant prod-reader --caller bea@example.com --ttl 2h --reason 'incident 4711'
  dsvctl access grant prod-reader --group on-call --ttl 12h --reason 'night shift'`,
		ValidArgsFunction: lookup.CompleteArgument(a, lookup.CompleteItemNames(auth.RoleType)),
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		spec.Role = list[0]
		return grant(cmd.Context(), a, c, q, spec, to)
	})
	f := cmd.Flags()
	f.StringVar(&to.caller, "caller", "", "a token's name or id, or the name of a person as whoami shows it")
	f.StringVar(&to.group, "group", "", "a group of the people who log in")
	f.StringVar(&to.issuer, "issuer", "", "the issuer at which they log in (default: the only one that fits)")
	f.DurationVar(&spec.TTL, "ttl", 0, "how long they have the role, like 2h; 90d at most")
	f.StringVar(&spec.Reason, "reason", "", "why they need it, for those who review access")
	return q.Register(a, cmd)
}

func grant(ctx context.Context, a *cmdutil.App, c *client.Client, q cmdutil.Question, spec policyfile.TemporarySpec, to recipientFlags) error {
	if spec.TTL == 0 {
		return cmdutil.Usage("--ttl is missing: say how long the access lasts, like --ttl 2h")
	}
	if err := to.check(); err != nil {
		return err
	}
	if err := signing.KeepOrdinaryToken(a); err != nil {
		return err
	}
	var err error
	if spec.Recipient, _, err = askTwoNodes(ctx, a, "the recipient", to.find); err != nil {
		return err
	}
	current, err := signing.PolicyItems(ctx, a)
	if err != nil {
		return err
	}
	item, err := spec.Item(time.Now())
	if err != nil {
		return err
	}
	if unfilled := policyfile.RuleWarnings(item, current); len(unfilled) > 0 {
		return cmdutil.Usage("the role " + spec.Role + " has variables, which a grant does not fill: give a role that names its namespaces")
	}
	if err := confirmNewName(ctx, a, q, spec.Recipient); err != nil {
		return err
	}
	if item, err = spec.Item(time.Now()); err != nil { // The question may have taken a part of the time.
		return err
	}
	created, err := policyfile.Put(item, policyfile.Item{})
	if err != nil {
		return err
	}
	changes := []policyfile.Change{created}
	for _, earlier := range current {
		if spec.Replaces(earlier) {
			changes = append(changes, policyfile.Remove(earlier))
		}
	}
	if err := applyChanges(ctx, a, c, changes...); err != nil {
		return err
	}
	if spec.IsGroup && !slices.ContainsFunc(current, spec.IsOnlyBindingFor) {
		a.Note("note: no binding is for the group %s alone, so a member who is logged in gets the role with the next dsvctl login", spec.Name)
	}
	return nil
}

// confirmNewName asks before a person gets a role who has never logged in, since the name may be misspelt. It passes if
// the token cannot see the logins.
func confirmNewName(ctx context.Context, a *cmdutil.App, q cmdutil.Question, r policyfile.Recipient) error {
	if r.Token != "" || r.IsGroup || q.IsWaived() {
		return nil
	}
	c, seesLogins, err := auditorOf(ctx, a)
	if err != nil || !seesLogins {
		return nil
	}
	if isKnown, err := hasLoggedIn(ctx, c, r.Name, time.Time{}, r.Issuer); isKnown || err != nil {
		return nil
	}
	return q.Ask(r.Name, "the audit log has no login of %s at the issuer %s. Correct the name, or confirm that it is right", r.Name, r.Issuer)
}
