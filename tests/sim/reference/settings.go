package reference

import (
	"crypto/subtle"
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// settings are what the control topic has beside its CONFIG.
type settings struct {
	tokens, revoked map[string]*metapb.Token
	items           map[string]*metapb.PolicyItem // by TYPE:ID
	deletedItems    map[string]bool
	logouts         map[string]*metapb.Logout
	changes         []*metapb.AccessChange
	revision        int64 // the offset after the newest setting that had an effect
}

// set applies a setting. It reports whether the setting had an effect.
func (m *Machine) set(s *metapb.Setting) bool {
	old, now := m.tokens[s.Id], m.head.LastAppendUs
	switch t := new(metapb.Token); {
	case s.Type == "logout":
		if !m.logOut(s) {
			return false
		}
	case itemParts[s.Type] != "":
		if !m.setItem(s) {
			return false
		}
	case s.Type != "token" || !auth.IsID(s.Id) || len(s.Value) > 64<<10 || m.revoked[s.Id] != nil && old == nil || !m.maySet(s):
		return false
	case s.Revision == 2 && len(s.Value) == 0:
		if t.Id, t.CreatedUs = s.Id, old.GetCreatedUs(); m.config.Level >= 2 {
			t.Name = old.GetName()
		}
		if m.config.Level >= 6 {
			t.Key = old.GetKey()
			if len(t.Key) == 0 {
				t.Key = old.GetEndToEndKey()
			}
		}
		m.revoked[s.Id] = t
		delete(m.tokens, s.Id)
	case s.Revision == 1 && old == nil && proto.Unmarshal(s.Value, t) == nil && t.Id == s.Id && t.LifeUs >= 0 && t.LifeUs <= 10_000*365*day:
		if _, err := auth.FromProto(t); err != nil || isAdmin(t) && s.Author != auth.Operator && m.config.Level >= 2 {
			return false
		}
		if endToEnd := len(t.Key) == 0; endToEnd && m.config.Level < 6 {
			return false
		}
		if isPrefixAdmin(t) && (s.Author != auth.Operator || m.config.Level < 6) {
			return false
		}
		for _, prefix := range t.Prefixes {
			if ns, _ := dsv.ParseNamespace(prefix); ns.Extended() && m.config.Level < 4 {
				return false
			}
		}
		if !m.bindToken(t) {
			return false
		}
		if t.CreatedUs, t.CreatedBy, t.ExpiresUs = now, s.Author, 0; s.Author != auth.Operator {
			t.CreatedBy = "token:" + s.Author
		}
		if t.LifeUs > 0 {
			t.ExpiresUs = now + t.LifeUs
		}
		m.tokens[s.Id] = t
	default:
		return false
	}
	m.revision = m.head.Offset + 1
	return true
}

func isAdmin(t *metapb.Token) bool { return slices.Contains(t.GetVerbs(), "admin") }

// maySet reports whether the operator, an admin or the prefix's admin has signed a setting. A new token is signed
// for the active CONFIG, and a revocation for the cluster. Before the CONFIG of a new log only the operator's revocations count.
func (m *Machine) maySet(s *metapb.Setting) bool {
	scope, revokes := hex.EncodeToString(sum(m.configRow.Document)), len(s.Value) == 0
	if revokes {
		scope = m.configRow.ClusterId
	}
	operator := func(scope string) bool {
		return s.Author == auth.Operator && auth.VerifySettingAny(m.config.Operators, scope, s)
	}
	if m.early() {
		return revokes && (operator(scope) || operator(m.logScope))
	}
	by := m.tokens[s.Author]
	entitled := isAdmin(by) || isPrefixAdmin(by) && m.staysWithin(by.Prefixes[0], s)
	return operator(scope) || entitled && (by.ExpiresUs == 0 || m.head.LastAppendUs < by.ExpiresUs) && auth.VerifySetting(by.Key, scope, s)
}

// settingsDigest is the XOR of the hashes of CONFIG, revision, tokens and policy. It is zero before the first CONFIG.
func (m *Machine) settingsDigest() (digest [32]byte) {
	if m.config == nil {
		return digest
	}
	add := func(kind string, part []byte) { subtle.XORBytes(digest[:], digest[:], sum([]byte(kind), part)) }
	add("c", sum(m.configRow.Document))
	add("r", eight(m.revision))
	for _, t := range m.tokens {
		add("t", marshal(t))
	}
	for _, t := range m.revoked {
		add("x", marshal(t))
	}
	for _, item := range m.items {
		add(itemParts[auth.ItemType(item)], marshal(item))
	}
	for _, logout := range m.logouts {
		add("L", marshal(logout))
	}
	for _, change := range m.changes {
		add("H", marshal(change))
	}
	for key := range m.deletedItems {
		add("X", marshal(&metapb.PolicyItem{Id: key}))
	}
	return digest
}
