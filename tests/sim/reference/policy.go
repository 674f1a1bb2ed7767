package reference

import (
	"encoding/hex"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// itemParts has the types of a policy's settings, each with its letter in the digest.
var itemParts = map[string]string{"role": "R", "issuer": "I", "binding": "B"}

// setItem creates, updates or deletes a role, an issuer or a binding. It reports whether the setting had an effect.
func (m *Machine) setItem(s *metapb.Setting) bool {
	if !auth.IsID(s.Id) || len(s.Value) > 64<<10 || !m.maySet(s) {
		return false
	}
	key := s.Type + ":" + s.Id
	old := m.items[key]
	open := m.config.Level >= 4 && !m.deletedItems[key]
	if len(s.Value) == 0 {
		if s.Revision != 2 || old == nil && !open {
			return false
		}
		delete(m.items, key)
		m.deletedItems[key] = true
		return true
	}

	item := new(metapb.PolicyItem)
	if !open || s.Revision != old.GetRevision()+1 || proto.Unmarshal(s.Value, item) != nil {
		return false
	}
	if _, err := auth.ParseItem(item); err != nil || auth.ItemType(item) != s.Type {
		return false
	}
	if strings.ContainsAny(item.Name, ":/") && m.config.Level < 6 {
		return false
	}
	isPattern := func(r *metapb.Role_Rule) bool { return r.Prefix == "/" || strings.ContainsAny(r.Prefix, ":*{ ") }
	if slices.ContainsFunc(item.GetRole().GetRules(), isPattern) && m.config.Level < 6 {
		return false
	}
	path := auth.ItemPath(item)
	if s.Id[:8] != hex.EncodeToString(sum([]byte(path))[:4]) || m.itemID(s.Type, path) != old.GetId() {
		return false
	}
	if b := item.GetBinding(); isTemporary(b) || isTemporary(old.GetBinding()) {
		if old != nil || !m.completeTemporary(b) {
			return false
		}
		m.deleteEnded()
	} else if b != nil {
		b.IssuerId = m.itemID("issuer", b.Issuer)
		if b.IssuerId == "" || !m.findRoles(b.Role, &b.RoleId, b.Roles, &b.RoleIds) {
			return false
		}
		if m.config.Level >= 6 {
			b.IgnoresDomainCase = slices.ContainsFunc(b.Conditions, func(c *metapb.Binding_Condition) bool {
				return strings.TrimPrefix(c.Claim, "/") == "email"
			})
			m.keepPasses(b, old)
		}
	}
	item.Id = s.Id
	if !m.keepsModesApart(key, item) || !m.keepsClustersApart(item) {
		return false
	}
	item.Revision = s.Revision
	item.UpdatedUs = m.head.LastAppendUs
	item.UpdatedBy = s.Author
	if s.Author != auth.Operator {
		item.UpdatedBy = "token:" + s.Author
	}
	m.items[key] = item
	return true
}

// itemID returns the id of the item with a path, or "".
func (m *Machine) itemID(settingType, path string) string {
	for key, item := range m.items {
		if strings.HasPrefix(key, settingType+":") && auth.ItemPath(item) == path {
			return item.Id
		}
	}
	return ""
}

// findRoles sets the id of a single role, or from level 6 on those of a list. It reports whether all exist.
func (m *Machine) findRoles(single string, id *string, list []string, ids *[]string) bool {
	if single != "" {
		*id = m.itemID("role", single)
		return *id != ""
	}
	*ids = nil
	for _, name := range list {
		*ids = append(*ids, m.itemID("role", name))
	}
	return m.config.Level >= 6 && !slices.Contains(*ids, "")
}

// bindToken gives a new token the ids of its roles, if it has any. It reports whether the roles and the verbs exist.
func (m *Machine) bindToken(t *metapb.Token) bool {
	if len(t.Verbs) == 0 {
		return m.findRoles(t.Role, &t.RoleId, t.Roles, &t.RoleIds) && m.config.Level >= 4
	}
	for _, verb := range t.Verbs {
		if verb == "backup" {
			return m.config.Level >= 5
		}
		if verb == "audit" || verb == "import" {
			return m.config.Level >= 4
		}
	}
	return true
}
