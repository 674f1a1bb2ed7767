package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// recipientFlags say who gets a role from dsvctl access grant.
type recipientFlags struct{ caller, group, issuer string }

func (f recipientFlags) check() error {
	switch {
	case (f.caller == "") == (f.group == ""):
		return cmdutil.Usage("say who gets the role, with either --caller or --group")
	case output.HasToken(f.caller):
		return cmdutil.Usage("--caller takes a token's name or id, not its text")
	case strings.HasPrefix(f.caller, auth.LoginPrefix):
		return cmdutil.Usage("--caller takes the name of a person who logs in, as whoami shows it, and not their id")
	}
	return nil
}

// find returns the recipient that the flags stand for, by the lists of one node.
func (f recipientFlags) find(ctx context.Context, c *client.Client) (none policyfile.Recipient, _ error) {
	items, err := lookup.PolicyItems(ctx, c)
	if err != nil {
		return none, err
	}
	bindings := lists.FilterMap(items, func(item policyfile.Item) (dsv.Binding, bool) {
		b, isBinding := item.Value.(dsv.Binding)
		return b, isBinding && !item.Orphan && !item.IsTemporary() && cmp.Or(f.issuer, b.Issuer) == b.Issuer
	})
	if f.issuer != "" && len(bindings) == 0 {
		return none, cmdutil.Usage("nobody can log in at an issuer named " + f.issuer + ": see dsvctl binding list")
	}
	if f.group != "" {
		return onlyRecipient(f.group, f.groups(bindings))
	}
	if f.issuer != "" {
		return onlyRecipient(f.caller, f.people(bindings))
	}
	if id := strings.TrimPrefix(f.caller, "token:"); auth.IsID(id) {
		return policyfile.Recipient{Token: id}, nil
	}
	ids, err := lookup.TokensNamed(ctx, c, f.caller)
	if err != nil {
		return none, err
	}
	var people []policyfile.Recipient
	if strings.Contains(f.caller, "@") {
		people = f.people(slices.DeleteFunc(bindings, func(b dsv.Binding) bool { return b.NameClaim != "email" }))
	}
	switch {
	case len(ids) == 0 && len(people) == 0:
		return none, cmdutil.Usage("no token is named " + f.caller + ": see dsvctl token list. For a person who logs in, give --issuer")
	case len(ids) == 0:
		return onlyRecipient(f.caller, people)
	case len(people) > 0:
		return none, cmdutil.Usage(f.caller + " may be a token or a person who logs in: give the token's id, or --issuer")
	}
	id, err := lookup.OnlyToken(ctx, c, f.caller, ids)
	return policyfile.Recipient{Token: id}, err
}

// people returns who the caller may be at the issuers of some bindings. An address is taken for the claim email, and any
// other name for another claim.
func (f recipientFlags) people(bindings []dsv.Binding) []policyfile.Recipient {
	all := lists.Map(bindings, func(b dsv.Binding) policyfile.Recipient {
		return policyfile.Recipient{Issuer: b.Issuer, Claim: cmp.Or(b.NameClaim, "sub"), Name: f.caller}
	})
	byEmail := func(r policyfile.Recipient) bool { return r.Claim == "email" }
	if strings.Contains(f.caller, "@") && slices.ContainsFunc(all, byEmail) {
		return slices.DeleteFunc(all, func(r policyfile.Recipient) bool { return !byEmail(r) })
	}
	return slices.DeleteFunc(all, byEmail)
}

// groups returns what the group may be. Bindings that name it decide, and otherwise all through which people log in.
func (f recipientFlags) groups(bindings []dsv.Binding) []policyfile.Recipient {
	var named, possible []policyfile.Recipient
	for _, b := range bindings {
		r := policyfile.Recipient{Issuer: b.Issuer, Claim: auth.GroupsClaim, Name: f.group, IsGroup: true}
		if f.issuer != "" || b.NameClaim == "email" || len(b.Claims[auth.GroupsClaim]) > 0 {
			possible = append(possible, r)
		}
		for claim, values := range b.Claims {
			if auth.IsGroupClaim(claim) && slices.Equal(values, []string{f.group}) {
				r.Claim = claim
				named = append(named, r)
			}
		}
	}
	if len(named) > 0 {
		return named
	}
	return possible
}

// onlyRecipient returns the recipient that all candidates stand for.
func onlyRecipient(name string, candidates []policyfile.Recipient) (none policyfile.Recipient, _ error) {
	distinct := func(field func(policyfile.Recipient) string) []string {
		return slices.Compact(slices.Sorted(slices.Values(lists.Map(candidates, field))))
	}
	issuers := distinct(func(r policyfile.Recipient) string { return r.Issuer })
	claims := distinct(func(r policyfile.Recipient) string { return r.Claim })
	switch {
	case len(candidates) == 0:
		return none, cmdutil.Usage("no binding admits people who could be " + name + ": check the name and --issuer against dsvctl binding list")
	case len(issuers) > 1:
		return none, cmdutil.Usage(fmt.Sprintf("%s may log in at the issuers %s: name one with --issuer", name, strings.Join(issuers, ", ")))
	case len(claims) > 1:
		return none, cmdutil.Usage(fmt.Sprintf("the bindings of %s would find %s in different claims (%s): make them use the same one",
			issuers[0], name, strings.Join(claims, ", ")))
	}
	return candidates[0], nil
}
