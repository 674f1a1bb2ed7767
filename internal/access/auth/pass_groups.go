package auth

import (
	"encoding/hex"
	"net/url"
	"slices"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
)

// GroupsClaim is the claim that lists the groups of a person.
const GroupsClaim = "groups"

// groupsBindingID marks the admission in which a pass carries its groups, in the manner of replicaBindingID.
const groupsBindingID = "fffffffffffffffe"

// isGroups reports whether an encoded admission stands for the groups.
func (a Admission) isGroups() bool {
	return a.BindingID == groupsBindingID && a.Revision == 0 && len(a.Values) > 0
}

// groupHash returns the short form in which a pass names a group.
func groupHash(group string) string { return hex.EncodeToString(crypt.Sum([]byte(group))[:16]) }

// SetGroups records those groups of a JWT for which there is a temporary binding, and which the pass's own bindings do
// not prove. There is room for four. The cluster's bindings come first, so that no prefix admin can crowd them out.
func (p *Pass) SetGroups(policy *Policy, terms Terms, claims map[string]any) {
	if !p.hasRoomFor(groupsBindingID) {
		return
	}
	groups := ClaimValues(claims, GroupsClaim)
	for _, ofPrefix := range []bool{false, true} {
		for _, b := range policy.temporaries().byIssuer[terms.Issuer.ID] {
			group, isGroup := b.group()
			isWanted := isGroup && b.RequiresExplicitLogin() == ofPrefix && slices.Contains(groups, group)
			if isWanted && len(p.Groups) < maxVariables && !terms.receives(b, p) && !p.isInGroupOf(b) {
				p.Groups = append(p.Groups, groupHash(group))
			}
		}
	}
}

// HasOnlyGroupsOf reports whether a JWT has all groups that the pass names.
func (p *Pass) HasOnlyGroupsOf(claims map[string]any) bool {
	return len(p.Groups) == 0 || containsAll(lists.Map(ClaimValues(claims, GroupsClaim), groupHash), p.Groups)
}

// GroupPaths returns the [Binding.GroupPath] of each group through which a pass with these terms gets a temporary role.
func (t Terms) GroupPaths(policy *Policy, pass *Pass) (paths []string) {
	for _, b := range policy.temporaries().byIssuer[t.Issuer.ID] {
		if pass.isInGroupOf(b) && t.receives(b, pass) {
			paths = append(paths, b.GroupPath())
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// GroupPath returns the name of a temporary binding's group in the audit log, as in sso/groups=on-call.
func (b *Binding) GroupPath() string {
	c := b.Conditions[0]
	return BindingPath(b.Issuer, shortName(c.Claim+"="+url.PathEscape(c.Values[0])))
}

func (p *Pass) isInGroupOf(b *Binding) bool {
	group, isGroup := b.group()
	return isGroup && len(p.Groups) > 0 && slices.Contains(p.Groups, groupHash(group))
}

// group returns the entry of GroupsClaim that a temporary binding for logins names, if it names one.
func (b *Binding) group() (string, bool) {
	c := b.Conditions[0]
	return c.Values[0], b.NameClaim == "" && c.Claim == GroupsClaim
}
