package reference

import (
	"slices"

	"github.com/dsvault/dsv/internal/meta/metapb"
)

func isTemporary(b *metapb.Binding) bool { return b.GetExpiresUs() != 0 && len(b.GetAudiences()) == 0 }

// completeTemporary gives a well-formed temporary binding its ids, and reports whether it may be created now.
func (m *Machine) completeTemporary(b *metapb.Binding) bool {
	const fiveMinutes = 300
	now := m.head.LastAppendUs
	if m.config.Level < 9 || b.ExpiresUs <= now || b.ExpiresUs-now > (b.TtlS+fiveMinutes)*1e6 {
		return false
	}
	if !m.findRoles(b.Role, &b.RoleId, b.Roles, &b.RoleIds) {
		return false
	}
	if b.TokenId == "" {
		b.IssuerId = m.itemID("issuer", b.Issuer)
		return b.IssuerId != ""
	}
	b.IssuerId = ""
	t := m.tokens[b.TokenId]
	signs := func(verb string) bool { return verb == "admin" || verb == "manage" || verb == "backup" }
	return t != nil && (t.ExpiresUs == 0 || now < t.ExpiresUs) && !slices.ContainsFunc(t.Verbs, signs)
}

// deleteEnded deletes the temporary bindings that have ended.
func (m *Machine) deleteEnded() {
	for key, item := range m.items {
		if b := item.GetBinding(); isTemporary(b) && b.ExpiresUs <= m.head.LastAppendUs {
			delete(m.items, key)
			m.deletedItems[key] = true
		}
	}
}
