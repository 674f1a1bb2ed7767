package vaultpolicy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
)

// freePaths need no right in DSV.
var freePaths = []string{
	"auth/token/create", "auth/token/lookup-self", "auth/token/renew-self", "auth/token/revoke-self",
	"sys/capabilities-self", "sys/health", "sys/mounts", "sys/internal/ui/mounts", "sys/internal/ui/mounts/*",
}

// explain reports the paths of a policy whose translation differs from what they seem to say.
func (t *translation) explain(policy string, patterns []*pattern) {
	about := "policy " + policy
	if len(patterns) == 0 {
		t.omit(about, "it is empty")
	}
	var foreign []string
	for _, p := range patterns {
		mounts := slices.DeleteFunc(slices.Clone(t.mounts), func(m Mount) bool { return m.filter([]*pattern{p}) == nil })
		if len(mounts) == 0 {
			if p.allows != 0 && !slices.Contains(freePaths, p.path) && !isBuiltIn(policy, p) {
				foreign = append(foreign, fmt.Sprintf("%.200q", p.path))
			}
			continue
		}
		if why := p.whyOmitted(mounts); why != "" {
			t.omit(about, "path %.200q %s", p.path, why)
		}
		if p.allows != 0 && slices.ContainsFunc(mounts, p.hasWildcardIn) {
			names := lists.Map(mounts, func(m Mount) string { return m.Path })
			t.omit(about, "path %.200q is narrowed to today's KV mounts (%s). It grants nothing elsewhere, so add a rule before you enable a new mount",
				p.path, strings.Join(names, ", "))
		}
		if strings.Contains(strings.TrimSuffix(p.path, "*"), "*") {
			t.note(about, "path %.200q has a * before its end, which matches only itself, as in Vault", p.path)
		}
		if p.forbids != 0 && len(t.source.Policies) > 1 {
			t.note(about, "what it forbids, another role can allow. For a token with more policies, give --set %s,OTHER", policy)
		}
	}
	if len(foreign) > 0 {
		t.omit(about, "in no KV mount: %s", strings.Join(foreign, ", "))
	}
}

// hasWildcardIn reports whether a wildcard stands for a part of the mount's name, so that it may match other mounts too.
func (p *pattern) hasWildcardIn(mount Mount) bool { return p.wildcardAt[0] < len(mount.segments()) }

// isBuiltIn reports whether a path is of the kind that Vault itself puts into the default policy.
func isBuiltIn(policy string, p *pattern) bool {
	return policy == defaultPolicy && slices.Contains([]string{"sys", "identity", "cubbyhole"}, p.parts[0].text)
}

// whyOmitted says why a pattern does not grant what it names in the mounts that it matches, or returns "".
func (p *pattern) whyOmitted(mounts []Mount) string {
	var matches, applies, uncertain bool
	for _, mount := range mounts {
		for _, op := range operations[mount.Version] {
			if len(p.matches(mount, op)) > 0 {
				matches = true
				applies = applies || p.allows&op.capability != 0
				uncertain = uncertain || !p.isCertain(mount.route(op))
			}
		}
	}
	switch first := mounts[0]; {
	case !matches && p.path == first.Path+"/config":
		return "has no rule of its own: the rights on the mount's secrets decide about its limits"
	case !matches && first.Version == 2:
		return fmt.Sprintf("matches no secret, as in Vault: %s is of KV version 2, whose paths go on with data/ or metadata/", first.Path)
	case p.allows == 0:
		return ""
	case !applies:
		return "grants nothing, as in Vault: no request there asks for its capabilities"
	case p.constraint != "":
		return "has " + p.constraint + ", which no rule can say"
	case p.expires:
		return "has an expiration, which no rule can say: give a token an end in its place"
	case len(p.unmapped()) > 0:
		return "has a template without a variable. If that is a whole segment, a binding can fill it: see --var"
	case uncertain:
		return "has a template in the place of a mount or its endpoint"
	}
	return ""
}
