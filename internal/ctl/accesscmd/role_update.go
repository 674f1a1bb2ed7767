package accesscmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// addRuleFlags lets role update add rules to those that the role has.
func addRuleFlags(update *cobra.Command) {
	update.Long = `Replace the rules of a role with --rule, or add some with --add-rule. Its tokens
and logins have the new rights at once. At a terminal, the command asks before
--rule drops a rule for other secrets.

--add-rule first reads the role's current rules. If you have the addresses of
several nodes, two of them must report the same rules.`
	update.Example += "\n  dsvctl role update shop-dev --add-rule shop/base=reader"
	update.Flags().StringArray("add-rule", nil, "like --rule, but keep the role's other rules")
	update.MarkFlagsMutuallyExclusive("rule", "add-rule")
}

// addRules returns a role of the cluster with the rules of added too.
func addRules(ctx context.Context, a *cmdutil.App, last, added policyfile.Item) (policyfile.Item, error) {
	if err := confirmRules(ctx, a, last); err != nil {
		return policyfile.Item{}, err
	}
	rules := rulesOf(last.Fields)
	for _, rule := range rulesOf(added.Fields) {
		if !slices.Contains(rules, rule) {
			rules = append(rules, rule)
		}
	}
	return (&roleFlags{rules: rules}).Item(last.Path)
}

func rulesOf(fields []policyfile.Field) []string {
	return lists.Map(fields, func(f policyfile.Field) string { return f.Value })
}

// confirmRules returns an error unless two nodes report the rules of a role. Otherwise one compromised node could have
// an admin sign rules of its own.
func confirmRules(ctx context.Context, a *cmdutil.App, role policyfile.Item) error {
	addrs := slices.Compact(slices.Sorted(slices.Values(a.Settings.Addr)))
	missing := min(2, len(addrs))
	var failed error
	for _, addr := range addrs {
		one := *signing.Observer(a)
		one.Settings.Addr = []string{addr}
		one.Settings.NoRetry = true
		c, err := one.Client()
		if err != nil {
			return err
		}
		items, err := lookup.PolicyItems(ctx, c)
		failed = cmp.Or(err, failed)
		if slices.ContainsFunc(items, func(i policyfile.Item) bool { return i.Ref == role.Ref && slices.Equal(i.Fields, role.Fields) }) {
			missing--
		}
		if missing == 0 {
			return nil
		}
	}
	detail := "no two nodes report the same rules of the " + role.Ref.String() + ": try again, or give all rules with --rule"
	if failed != nil {
		detail += ". One has failed: " + failed.Error()
	}
	return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, detail)
}

// confirmLostRules asks before an update of a role drops rules, unless it has new ones for the same secrets.
func confirmLostRules(q *cmdutil.Question, change policyfile.Change) error {
	if change.Type != auth.RoleType {
		return nil
	}
	secretsOf := func(rule string) string { return rule[:max(strings.LastIndexByte(rule, '='), 0)] }
	replaced := lists.Set(lists.Map(rulesOf(change.Added), secretsOf))
	lost := slices.DeleteFunc(rulesOf(change.Removed), func(rule string) bool { return replaced[secretsOf(rule)] })
	if len(lost) == 0 {
		return nil
	}
	q.App.Note("note: --rule replaces all rules, whereas --add-rule would keep these:\n  %s", strings.Join(lost, "\n  "))
	if !q.IsTyped() { // Another update brings the rules back.
		return nil
	}
	return q.Ask(change.Path, "this removes %s from the %v in %s", output.Pluralize(len(lost), "rule"), change.Ref, q.App.ClusterName())
}
