package vaultpolicy

import (
	"fmt"
	"slices"

	"github.com/dsvault/dsv/internal/access/auth"
)

// addExtra records a request that a verb allows, and the policies do not.
func (r *rights) addExtra(verb auth.Verb, format string, args ...any) {
	r.extras = append(r.extras, Finding{Kind: verb.String(), Detail: fmt.Sprintf(format, args...)})
}

// comparePatch records where read and update together allow a PATCH that the policies do not.
func (r *rights) comparePatch(allowed regions, granted map[auth.Verb]regions) {
	for _, updated := range granted[auth.Update].notCoveredBy(allowed) {
		for _, read := range granted[auth.Read] {
			both, some := updated.base.Overlap(read.base)
			if some && !allowed.covers(region{both, slices.Concat(updated.except, read.except)}) {
				r.addExtra(auth.Update, "%v also takes PATCH, without the capability patch", both)
			}
		}
	}
}

// compareConfig records the requests to MOUNT/config that the verbs at the top of a mount allow, and the policies do not.
func (r *rights) compareConfig(patterns []*pattern, mount Mount, granted map[auth.Verb]regions) {
	top := auth.NewGlob(mount.namespace, "*")
	config := region{base: auth.NewGlob(mount.namespace, "config")}
	allows := func(c capability) bool {
		return new(rights).allowed(patterns, mount, operation{capability: c}).covers(config)
	}
	for _, verb := range []auth.Verb{auth.Read, auth.List} {
		if granted[verb].touches(top) && !allows(canRead) {
			r.addExtra(verb, "%s/config may also be read", mount.Path)
		}
	}
	if granted[auth.Update].covers(region{base: top}) && !allows(canUpdate) {
		r.addExtra(auth.Update, "%s/config may also be written", mount.Path)
	}
}

// compareLists records the paths by which Vault decides a list in another way than OpenBao, whose decisions are in
// granted. Vault first matches wildcards against a folder without its final slash.
func (r *rights) compareLists(patterns []*pattern, mount Mount, op operation, granted regions) {
	var first []match
	for _, p := range patterns {
		first = append(first, p.foldersWithoutSlash(mount, op)...)
	}
	inVault := new(rights).allowedBy(append(matchesOf(patterns, mount, op), first...), mount, op)
	wider := granted.notCoveredBy(inVault)
	narrower := inVault.notCoveredBy(granted)
	for _, m := range first {
		isNarrowed := func(lost region) bool { return lost.base == m.secrets }
		switch allows := m.allows&^m.forbids&canList != 0; {
		case !allows && wider.touches(m.secrets):
			r.addExtra(auth.List, "path %.200q forbids a list in Vault that OpenBao and this role allow", m.path)
		case allows && slices.ContainsFunc(narrower, isNarrowed):
			r.addLoss("path %.200q may list a folder in Vault that another path closes in OpenBao and in the role", m.path)
		}
	}
}
