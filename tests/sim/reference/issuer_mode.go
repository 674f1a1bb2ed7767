package reference

import (
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/meta/metapb"
)

// soleAudience returns the audience of an end-to-end issuer, and "" for an ordinary one.
func soleAudience(i *metapb.Issuer) string {
	if i.GetIssuer() != "" {
		return ""
	}
	return i.GetAudience()
}

// keepsModesApart reports whether the rules for end-to-end issuers still hold once an item is stored under a key.
func (m *Machine) keepsModesApart(key string, item *metapb.PolicyItem) bool {
	audience := soleAudience(item.GetIssuer())
	if audience == "dsv" || audience != "" && m.config.Level < 7 {
		return false
	}
	if audience != "" && item.GetIssuer().GetKind() != "jwt" && audience != "dsv-e2e" && !strings.HasSuffix(audience, ".dsv-e2e") {
		return false
	}
	if old := m.items[key]; old != nil && soleAudience(old.GetIssuer()) != audience {
		return false
	}
	after := map[string]*metapb.PolicyItem{}
	maps.Copy(after, m.items)
	after[key] = item
	reserved := map[string][]string{} // audiences, by iss
	for _, each := range after {
		if i := each.GetIssuer(); soleAudience(i) != "" {
			reserved[i.EndToEndIssuer] = append(reserved[i.EndToEndIssuer], i.Audience)
		}
	}
	for _, each := range after {
		b := each.GetBinding()
		own := after["issuer:"+b.GetIssuerId()].GetIssuer()
		switch {
		case own == nil, isTemporary(b):
		case soleAudience(own) != "":
			renewable := b.Role == "" && (b.MaxTtlS != 0 || b.Periodic)
			if renewable || len(b.Audiences) != 1 || b.Audiences[0] != own.Audience {
				return false
			}
		case slices.ContainsFunc(b.Audiences, func(a string) bool { return slices.Contains(reserved[own.Issuer], a) }):
			return false
		}
	}
	return true
}
