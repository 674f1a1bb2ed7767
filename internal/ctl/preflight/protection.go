package preflight

import (
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
)

// Protection is the protection of a cluster as it applies to one client.
type Protection struct {
	prefixes dsv.Protected
	rights   *auth.Caller
	endToEnd bool
}

// FetchProtection returns the view of a client.
func FetchProtection(ctx context.Context, c *client.Client) (Protection, error) {
	me, err := c.WhoAmI(ctx)
	if err != nil {
		return Protection{}, err
	}
	return ProtectionOf(c, me), nil
}

// ProtectionOf is like FetchProtection for a client that already has its identity.
// It takes the mode from the client, since a gateway could claim any.
func ProtectionOf(c *client.Client, me dsv.Identity) Protection {
	return Protection{prefixes: me.Protected, rights: auth.CallerWith(me.Rules), endToEnd: c.EndToEnd()}
}

// Protects reports whether a namespace is protected.
func (v Protection) Protects(ns dsv.Namespace) bool { return v.prefixes.Covers(ns.String()) }

// CheckWrite refuses a namespace to which the client must send no value.
func (v Protection) CheckWrite(ns dsv.Namespace) error {
	check := auth.CheckOrdinary
	if v.endToEnd {
		check = auth.CheckEndToEndValue
	}
	return auth.WithoutExplained(check(v.prefixes, ns))
}

// CheckCopy refuses to take a value from this cluster to a namespace of target, if a node could then see a protected
// value, or if the write would be refused.
func (v Protection) CheckCopy(from dsv.Namespace, target Protection, to dsv.Namespace) error {
	if v.Protects(from) && !target.Protects(to) {
		return dsv.E(dsv.KindDenied, dsv.CodeUnprotected, fmt.Sprintf(
			"%s is protected, but the target %s is not protected: choose one that is, or have the operator run dsvctl protect", from, to))
	}
	return target.CheckWrite(to)
}

// Hidden returns the prefixes that lists and watches of a tree leave out, although the client has rights there.
// The tree "" stands for all namespaces.
func (v Protection) Hidden(tree string) dsv.Protected {
	if v.endToEnd {
		return nil
	}
	return slices.DeleteFunc(v.prefixes.Touching(tree), func(name string) bool {
		prefix, err := auth.ParsePrefix(name)
		return err != nil || !v.rights.HasAnyUnder(auth.List|auth.Watch, prefix)
	})
}

// CheckNoneHidden refuses a command on whole trees of namespaces if it would miss protected secrets in them.
func CheckNoneHidden(ctx context.Context, c *client.Client, trees ...string) error {
	view, err := FetchProtection(ctx, c)
	if err != nil {
		return err
	}
	var hidden dsv.Protected
	for _, tree := range trees {
		hidden = hidden.With(view.Hidden(tree)...)
	}
	if len(hidden) == 0 {
		return nil
	}
	return dsv.E(dsv.KindDenied, dsv.CodeProtected, fmt.Sprintf(
		"an ordinary token would leave out the protected secrets of %v: use an end-to-end context, or name the other namespaces", hidden))
}
