package control

import (
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// completeBinding sets those fields of a well-formed binding that follow from the rows and the level.
func completeBinding(tx store.Txn, level format.Level, b *metapb.Binding) (err error) {
	if b.GetRole() == "" && !level.Has(format.SeveralRoles) {
		return errLevel
	}
	if level.Has(format.DomainCase) {
		b.IgnoresDomainCase = auth.BindsEmail(b)
	}
	if b.IssuerId, err = idOfName(tx, issuers, b.GetIssuer()); err != nil {
		return err
	}
	return findRoles(tx, b.GetRole(), &b.RoleId, b.GetRoles(), &b.RoleIds)
}

// keepPasses records in a complete binding the oldest revision whose passes stay valid. last is nil for a new binding.
func keepPasses(tx store.Txn, level format.Level, item, last *metapb.PolicyItem) error {
	b := item.GetBinding()
	b.OldestRevision = 0
	if last == nil {
		return nil
	}
	issuer, err := issuers.Get(tx, b.GetIssuerId())
	if err != nil {
		return err
	}
	if oldest, widens := auth.Widens(item, last, issuer.GetIssuer().GetKind(), level); widens {
		setOldestRevision(b, oldest)
	}
	return nil
}

// setOldestRevision sets that field, and turns a single role into a list, because the field has an effect only with a
// list. Fields that had no effect with the single role are cleared.
func setOldestRevision(b *metapb.Binding, oldest uint64) {
	b.OldestRevision = oldest
	if b.GetRole() == "" {
		return
	}
	b.Roles = []string{b.GetRole()}
	b.RoleIds = []string{b.GetRoleId()}
	b.Role = ""
	b.RoleId = ""
	b.Variables = nil
	b.MaxTtlS = 0
	b.Periodic = false
}

// findRoles sets the id of the single role of a token or a binding, or else the ids of its list. All must exist.
func findRoles(tx store.Txn, single string, id *string, list []string, ids *[]string) (err error) {
	if single != "" {
		*id, err = idOfName(tx, roles, single)
		return err
	}
	*ids = make([]string, len(list))
	for i, name := range list {
		if (*ids)[i], err = idOfName(tx, roles, name); err != nil {
			return err
		}
	}
	return nil
}
