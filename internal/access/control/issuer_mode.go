package control

import (
	"slices"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// checkIssuerMode refuses a well-formed issuer that changes its end-to-end mode, or that would make a stored binding
// invalid.
func checkIssuerMode(tx store.Txn, level format.Level, item *metapb.PolicyItem) error {
	parsed, err := issuers.parse(item)
	if err != nil {
		return err
	}
	next := parsed.(*auth.Issuer)
	if next.EndToEnd && !level.Has(format.EndToEndIssuers) {
		return errLevel
	}
	all, err := parsedItems[*auth.Issuer](tx, issuers)
	if err != nil {
		return err
	}
	if at := indexOfIssuer(all, next.ID); at >= 0 {
		if err := auth.CheckSameMode(next, all[at]); err != nil {
			return err
		}
		all = slices.Delete(all, at, at+1)
	}
	all = append(all, next)
	if !slices.ContainsFunc(all, func(i *auth.Issuer) bool { return i.EndToEnd }) {
		return nil
	}
	stored, err := parsedItems[*auth.Binding](tx, bindings)
	if err != nil {
		return err
	}
	return checkModes(all, stored...)
}

// checkBindingMode refuses a complete binding that is incompatible with the stored issuers.
func checkBindingMode(tx store.Txn, level format.Level, item *metapb.PolicyItem) error {
	if !level.Has(format.EndToEndIssuers) {
		return nil
	}
	parsed, err := bindings.parse(item)
	if err != nil {
		return err
	}
	all, err := parsedItems[*auth.Issuer](tx, issuers)
	if err != nil {
		return err
	}
	return checkModes(all, parsed.(*auth.Binding))
}

// checkModes checks the mode of each binding against the issuers. It skips the bindings of deleted issuers, which admit
// nobody.
func checkModes(all []*auth.Issuer, list ...*auth.Binding) error {
	for _, b := range list {
		if at := indexOfIssuer(all, b.IssuerID); at >= 0 {
			if err := auth.CheckBindingMode(b.Describe(new(auth.Policy)), all[at], all); err != nil {
				return err
			}
		}
	}
	return nil
}

func indexOfIssuer(all []*auth.Issuer, id string) int {
	return slices.IndexFunc(all, func(i *auth.Issuer) bool { return i.ID == id })
}

// parsedItems returns the stored items of a kind. One that is not well-formed grants nothing, and is left out.
func parsedItems[T any](tx store.Txn, k *itemKind) (all []T, err error) {
	err = store.Scan(tx, k.Key(""), func(row store.Row) error {
		item, err := k.Decode(row.Value)
		if err != nil {
			return err
		}
		if parsed, malformed := k.parse(item); malformed == nil {
			all = append(all, parsed.(T))
		}
		return nil
	})
	return all, err
}
