package auth

import (
	"crypto/rand"
	"encoding/hex"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// The types of the settings that make up a [Policy]. Their value is a metapb.PolicyItem.
const (
	RoleType    = "role"
	IssuerType  = "issuer"
	BindingType = "binding"
)

const maxItemName = 64

// Item is what roles, issuers and bindings have in common.
type Item = dsv.PolicyItem

func itemOf(m *metapb.PolicyItem) Item {
	return Item{
		ID:        m.GetId(),
		Name:      m.GetName(),
		Revision:  m.GetRevision(),
		Updated:   dsv.TimeOf(m.GetUpdatedUs()),
		UpdatedBy: m.GetUpdatedBy(),
	}
}

// ItemType returns the type of the setting that holds an item, or "" for an item without a body.
func ItemType(m *metapb.PolicyItem) string {
	switch {
	case m.GetRole() != nil:
		return RoleType
	case m.GetIssuer() != nil:
		return IssuerType
	case m.GetBinding() != nil:
		return BindingType
	}
	return ""
}

// ItemPath returns what is unique among the items of one type: the name, or ISSUER/NAME for a binding.
func ItemPath(m *metapb.PolicyItem) string {
	if b := m.GetBinding(); b != nil {
		return BindingPath(b.GetIssuer(), m.GetName())
	}
	return m.GetName()
}

// IDPrefix returns the first half of the id of every item with this path. So a store finds an item by its name without
// an index, and a node cannot pass one item off as another to the admin who deletes it.
func IDPrefix(path string) string {
	return hex.EncodeToString(crypt.Sum([]byte(path))[:idBytes/2])
}

// ParseItem returns a *Role, an *Issuer or a *Binding. The error is KindInvalid.
func ParseItem(m *metapb.PolicyItem) (any, error) {
	switch ItemType(m) {
	case RoleType:
		return withinOwner(parseRole(m))
	case IssuerType:
		return parseIssuer(m)
	case BindingType:
		return withinOwner(parseBinding(m))
	}
	return nil, dsv.Invalid("value", "is not a role, an issuer or a binding")
}

// itemSetting returns the setting that replaces the item last by m. If last has no id, it creates m.
func itemSetting(last Item, m *metapb.PolicyItem) (*Setting, error) {
	if _, err := ParseItem(m); err != nil {
		return nil, err
	}
	id := last.ID
	if id == "" {
		var random [idBytes / 2]byte
		_, _ = rand.Read(random[:])
		id = IDPrefix(ItemPath(m)) + hex.EncodeToString(random[:])
	}
	value, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return nil, dsv.Invalid(ItemType(m), "has a text that is not UTF-8")
	}
	return &Setting{Type: ItemType(m), Id: id, Revision: last.Revision + 1, Value: value}, nil
}

// CheckName returns a KindInvalid error for a field unless name can be that of a role or a binding: NAME, or
// PREFIX:NAME for one that belongs to a prefix.
func CheckName(field, name string) error {
	prefix, rest, hasPrefix := strings.Cut(name, ":")
	if !hasPrefix {
		return checkPlainName(field, name)
	}
	if _, err := dsv.ParseNamespace(prefix); err != nil {
		return dsv.Invalid(field, "has a prefix before its : that "+dsv.AsError(err).Detail)
	}
	return checkPlainName(field, rest)
}

func checkPlainName(field, name string) error {
	const (
		alphanumeric = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
		all          = alphanumeric + "-_."
	)
	if name == "" {
		return dsv.Invalid(field, "is missing")
	}
	if len(name) > maxItemName || strings.Trim(name, all) != "" || !strings.Contains(alphanumeric, name[:1]) {
		return dsv.Invalid(field, "must be 1 to 64 of [A-Za-z0-9._-], and begin with a letter or a digit")
	}
	return nil
}
