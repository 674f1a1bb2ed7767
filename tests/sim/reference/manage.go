package reference

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

func isPrefixAdmin(t *metapb.Token) bool { return slices.Contains(t.GetVerbs(), "manage") }

// staysWithin reports whether all that a setting would replace or store is up to the admin of a prefix.
func (m *Machine) staysWithin(prefix string, s *metapb.Setting) bool {
	revokes := len(s.Value) == 0
	switch s.Type {
	case "token":
		t := new(metapb.Token)
		if revokes {
			t = m.tokens[s.Id]
			return t == nil || s.Id == s.Author || tokenWithin(prefix, t)
		}
		return proto.Unmarshal(s.Value, t) == nil && tokenWithin(prefix, t)
	case "role", "binding":
		if old := m.items[s.Type+":"+s.Id]; old != nil && !nameWithin(prefix, old.Name) {
			return false
		}
		item := new(metapb.PolicyItem)
		return revokes || proto.Unmarshal(s.Value, item) == nil && nameWithin(prefix, item.Name)
	}
	return false
}

func tokenWithin(prefix string, t *metapb.Token) bool {
	forCluster := func(verb string) bool { return slices.Contains([]string{"observe", "admin", "backup", "manage"}, verb) }
	outside := func(p string) bool { return !under(prefix, p) }
	foreign := func(r auth.RoleRef) bool { return !nameWithin(prefix, r.Name) }
	return !slices.ContainsFunc(t.Verbs, forCluster) &&
		!slices.ContainsFunc(t.Prefixes, outside) &&
		!slices.ContainsFunc(auth.TokenRoles(t), foreign)
}

func nameWithin(prefix, name string) bool {
	owner, _, hasOwner := strings.Cut(name, ":")
	return hasOwner && under(prefix, owner)
}

func under(prefix, ns string) bool { return strings.HasPrefix(ns+"/", prefix+"/") }
