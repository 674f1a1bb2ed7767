package control

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// itemKind is the kind of roles, of issuers or of bindings.
type itemKind = kind[*metapb.PolicyItem]

var (
	roles    = newItemKind(auth.RoleType, 'R')
	issuers  = newItemKind(auth.IssuerType, 'I')
	bindings = newItemKind(auth.BindingType, 'B')

	// deletedItems stay for ever, for the same reason as revokedTokens. Their ids are those of tombstoneID.
	deletedItems = &itemKind{Type: newType("removed-item", (*metapb.PolicyItem).GetId), part: 'X'}
)

func tombstoneID(settingType, id string) string { return settingType + ":" + id }

func newItemKind(settingType string, part byte) *itemKind {
	return &itemKind{
		Type:    newType(settingType, (*metapb.PolicyItem).GetId),
		part:    part,
		validID: auth.IsID,
		parse: func(m *metapb.PolicyItem) (any, error) {
			if auth.ItemType(m) != settingType || !strings.HasPrefix(m.GetId(), auth.IDPrefix(auth.ItemPath(m))) {
				return nil, dsv.Invalid("value", "is not the "+settingType+" with this id")
			}
			return auth.ParseItem(m)
		},
	}
}

// itemKindOf returns nil for a type of settings other than roles, issuers and bindings.
func itemKindOf(settingType string) *itemKind {
	switch settingType {
	case auth.RoleType:
		return roles
	case auth.IssuerType:
		return issuers
	case auth.BindingType:
		return bindings
	}
	return nil
}

// validateItem is Validate for a role, an issuer or a binding whose signature is verified. It returns the row to
// store, or nil for a deletion.
func validateItem(tx store.Txn, conf meta.Config, s *metapb.Setting, at int64) (*metapb.PolicyItem, error) {
	k := itemKindOf(s.GetType())
	last, err := k.Get(tx, s.GetId())
	if err != nil {
		return nil, err
	}
	if IsRevocation(s) && last != nil { // Also in a forged backup that has a tombstone for it, or a lower level.
		return nil, nil
	}
	if !conf.Level.Has(format.Policy) {
		return nil, errLevel
	}
	_, deleted, err := deletedItems.Lookup(tx, tombstoneID(s.GetType(), s.GetId()))
	switch {
	case err != nil:
		return nil, err
	case deleted:
		return nil, dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "this "+k.Name()+" was deleted")
	case IsRevocation(s):
		return nil, nil
	case s.GetRevision() != last.GetRevision()+1:
		return nil, dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch,
			"somebody else has changed this "+k.Name()+": look at it, and try again")
	}

	item, err := itemOf(k, s)
	if err != nil {
		return nil, err
	}
	if err := auth.CheckRulesAt(conf.Level, item); err != nil {
		return nil, err
	}
	if item.GetIssuer() != nil {
		if err := auth.CheckIssuerAt(conf.Level, item.GetName()); err != nil {
			return nil, err
		}
	}
	if !conf.Level.Has(format.Manage) && auth.OwnerOf(item.GetName()) != (auth.Prefix{}) {
		return nil, errLevel
	}
	item.UpdatedUs = at
	if err := checkPath(tx, k, item, last); err != nil {
		return nil, err
	}
	if last != nil && (auth.IsTemporary(last.GetBinding()) || auth.IsTemporary(item.GetBinding())) {
		return nil, errTemporaryUpdate
	}
	if auth.IsTemporary(item.GetBinding()) {
		return item, completeTemporary(tx, conf.Level, item.GetBinding(), at)
	}
	if err := checkAudiences(conf, item); err != nil {
		return nil, err
	}
	if item.GetIssuer() != nil {
		return item, checkIssuerMode(tx, conf.Level, item)
	}
	if b := item.GetBinding(); b != nil {
		if err := completeBinding(tx, conf.Level, b); err != nil {
			return nil, err
		}
		if err := checkBindingMode(tx, conf.Level, item); err != nil {
			return nil, err
		}
		if conf.Level.Has(format.KeptPasses) {
			return item, keepPasses(tx, conf.Level, item, last)
		}
	}
	return item, nil
}

// itemOf returns the item in a setting, with the derived fields that depend only on the setting.
func itemOf(k *itemKind, s *metapb.Setting) (*metapb.PolicyItem, error) {
	item := new(metapb.PolicyItem)
	if proto.Unmarshal(s.GetValue(), item) != nil {
		return nil, dsv.Invalid("value", "is no "+k.Name())
	}
	item.Id = s.GetId()
	item.Revision = s.GetRevision()
	item.UpdatedBy = authorOf(s)
	_, err := k.parse(item)
	return item, err
}

// checkPath refuses a new item whose name is taken, and an update that renames last.
func checkPath(tx store.Txn, k *itemKind, item, last *metapb.PolicyItem) error {
	path := auth.ItemPath(item)
	if last != nil {
		if auth.ItemPath(last) != path {
			return dsv.Invalid("name", "cannot be changed")
		}
		return nil
	}
	other, err := findItem(tx, k, path)
	if other != nil {
		return dsv.E(dsv.KindConflict, dsv.CodeExists, path+" exists already: use dsvctl "+k.Name()+" update")
	}
	return err
}

// findItem returns the item with a path, or nil.
func findItem(tx store.Txn, k *itemKind, path string) (found *metapb.PolicyItem, err error) {
	err = store.Scan(tx, k.Key(auth.IDPrefix(path)), func(row store.Row) error {
		item, err := k.Decode(row.Value)
		if auth.ItemPath(item) == path {
			found = item
		}
		return err
	})
	return found, err
}

// idOfName returns the id of a role or an issuer that must exist.
func idOfName(tx store.Txn, k *itemKind, name string) (string, error) {
	item, err := findItem(tx, k, name)
	if err == nil && item == nil {
		err = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there is no "+k.Name()+" "+name+": see dsvctl "+k.Name()+" list")
	}
	return item.GetId(), err
}

// deleteItem replaces an item, which need not exist, by a tombstone. What refers to it stays, and grants nothing.
func (s *step) deleteItem(k *itemKind, id string) error {
	if err := k.remove(s, id); err != nil {
		return err
	}
	return deletedItems.put(s, &metapb.PolicyItem{Id: tombstoneID(k.Name(), id)})
}

// itemIsApplied is IsApplied for a role, an issuer or a binding.
func itemIsApplied(tx store.Txn, k *itemKind, s *metapb.Setting) (bool, error) {
	stored, err := k.Get(tx, s.GetId())
	if err != nil {
		return false, err
	}
	if IsRevocation(s) {
		_, deleted, err := deletedItems.Lookup(tx, tombstoneID(s.GetType(), s.GetId()))
		return deleted && stored == nil, err
	}
	item, malformed := itemOf(k, s)
	if malformed != nil {
		return false, nil
	}
	item.UpdatedUs = stored.GetUpdatedUs()
	if b := item.GetBinding(); b != nil {
		b.OldestRevision = stored.GetBinding().GetOldestRevision()
		if b.OldestRevision != 0 && stored.GetBinding().GetRole() == "" {
			setOldestRevision(b, b.OldestRevision)
		}
		b.IssuerId = stored.GetBinding().GetIssuerId()
		b.RoleId = stored.GetBinding().GetRoleId()
		b.RoleIds = stored.GetBinding().GetRoleIds()
		b.IgnoresDomainCase = stored.GetBinding().GetIgnoresDomainCase()
	}
	return proto.Equal(item, stored), nil
}

// PolicyRow is a row of a snapshot that holds a role, an issuer or a binding, or the tombstone of one.
type PolicyRow struct {
	Type, ID string
	Item     *metapb.PolicyItem // nil for a tombstone, and if the row is damaged
	Deleted  bool
}

// ReadPolicyRow returns false for a row of any other kind.
func ReadPolicyRow(row *metapb.Row) (PolicyRow, bool) {
	if tombstone, ok := deletedItems.IDOfKey(row.GetKey()); ok {
		settingType, id, _ := strings.Cut(tombstone, ":")
		return PolicyRow{Type: settingType, ID: id, Deleted: true}, true
	}
	for _, k := range []*itemKind{roles, issuers, bindings} {
		if id, ok := k.IDOfKey(row.GetKey()); ok {
			item, _ := k.Decode(row.GetValue()) // ValidateRow reports the damage.
			return PolicyRow{Type: k.Name(), ID: id, Item: item}, true
		}
	}
	return PolicyRow{}, false
}
