package policyfile

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Issuers are those of a cluster or a file.
type Issuers []*dsv.Issuer

// IssuersIn returns the issuers among some items.
func IssuersIn(items []Item) Issuers {
	return lists.FilterMap(items, func(item Item) (*dsv.Issuer, bool) {
		issuer, ok := item.Value.(dsv.Issuer)
		return &issuer, ok
	})
}

func (all Issuers) named(name string) *dsv.Issuer {
	if at := slices.IndexFunc(all, func(i *dsv.Issuer) bool { return i.Name == name }); at >= 0 {
		return all[at]
	}
	return nil
}

// Complete gives a binding that names no audience the default of its issuer's mode.
// It does not take the issuer's own audience, since an admin must not sign a text that a node has supplied.
func (all Issuers) Complete(item Item) Item {
	b, _ := item.Value.(dsv.Binding)
	if issuer := all.named(b.Issuer); !item.defaultAudience || issuer == nil || !issuer.EndToEnd {
		return item
	}
	return item.withAudience(dsv.EndToEndAudience)
}

// Counterparts returns the names of the issuers through which the callers of one issuer log in in the other mode,
// end-to-end or ordinary.
func (all Issuers) Counterparts(name string) []string {
	own := all.named(name)
	if own == nil {
		return nil
	}
	return lists.FilterMap(all, func(i *dsv.Issuer) (string, bool) {
		sameKeys := i.DiscoveryURL == own.DiscoveryURL && i.JWKSURL == own.JWKSURL && i.Keys == own.Keys
		return i.Name, i.EndToEnd != own.EndToEnd && i.Issuer == own.Issuer && sameKeys
	})
}

// PossibleCounterparts returns the issuers that would be counterparts if they had the same source of keys.
// They may belong to another provider, since Kubernetes clusters often share their claim iss.
func (all Issuers) PossibleCounterparts(name string) []string {
	own := all.named(name)
	if own == nil {
		return nil
	}
	counterparts := all.Counterparts(name)
	return lists.FilterMap(all, func(i *dsv.Issuer) (string, bool) {
		return i.Name, i.EndToEnd != own.EndToEnd && i.Issuer == own.Issuer && !slices.Contains(counterparts, i.Name)
	})
}

// audienceLeaks reports an end-to-end issuer whose JWTs clients cannot recognize by themselves.
func audienceLeaks(i dsv.Issuer) []string {
	if !i.EndToEnd || i.Audience == "" || dsv.IsEndToEndAudience(i.Audience) {
		return nil
	}
	return []string{"a client without the fingerprint cannot tell that this audience is end-to-end, " +
		"so a compromised node can get its JWT and read protected secrets. " +
		"If the provider lets you choose the audience, create an issuer with an audience that ends in ." +
		dsv.EndToEndAudience}
}

// checkModes refuses beforehand the bindings that the log would refuse halfway through a plan.
func checkModes(items []Item) error {
	all := IssuersIn(items)
	for _, item := range items {
		b, _ := all.Complete(item).Value.(dsv.Binding)
		if own := all.named(b.Issuer); own != nil && !item.Orphan {
			if err := auth.CheckBindingMode(b, own, all); err != nil {
				return err
			}
		}
	}
	return nil
}
