package control

import (
	"slices"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// MayTakeAway reports whether a valid setting that is not applied yet may take a right from somebody. In doubt it
// reports true. No verdict of the log depends on it.
func MayTakeAway(tx store.Txn, s *metapb.Setting) (bool, error) {
	if IsRevocation(s) || s.GetType() == auth.LogoutType {
		return true, nil
	}
	k := itemKindOf(s.GetType())
	if k == nil { // It creates a token.
		return false, nil
	}
	last, err := k.Get(tx, s.GetId())
	if err != nil || last == nil {
		return false, err
	}
	item, err := itemOf(k, s)
	if err != nil {
		return false, err
	}
	switch {
	case item.GetRole() != nil:
		isLost := func(old *metapb.Role_Rule) bool { return !keepsRule(item.GetRole(), old) }
		return slices.ContainsFunc(last.GetRole().GetRules(), isLost), nil
	case item.GetBinding() != nil:
		conf, _, err := meta.ReadConfig(tx, commitlog.Control)
		if err == nil {
			item, err = validateItem(tx, conf, s, 0)
		}
		keepsLogins := item.GetBinding().GetOldestRevision() != 0
		return !keepsLogins, err
	}
	return true, nil
}

// keepsRule reports whether a role has a rule with the same prefix and at least the same verbs.
func keepsRule(role *metapb.Role, old *metapb.Role_Rule) bool {
	return slices.ContainsFunc(role.GetRules(), func(r *metapb.Role_Rule) bool {
		isLost := func(verb string) bool { return !slices.Contains(r.GetVerbs(), verb) }
		return r.GetPrefix() == old.GetPrefix() && !slices.ContainsFunc(old.GetVerbs(), isLost)
	})
}
