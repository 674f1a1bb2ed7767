// Package protection lets a command check beforehand what a cluster's protected prefixes mean for it. Holders
// enforce them too, but only one write at a time, after a gateway has seen the value, and without knowing where
// that value came from.
package protection

import (
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
)

// View is the protection of a cluster as it applies to one client.
type View struct {
	prefixes dsv.Protected
	rights   *auth.Caller
	endToEnd bool
}

// Fetch returns the view of a client. A node that is too old to answer protects nothing.
func Fetch(ctx context.Context, c *client.Client) (View, error) {
	me, err := c.WhoAmI(ctx)
	if err != nil && dsv.KindOf(err) != dsv.KindNotFound {
		return View{}, err
	}
	return Of(c, me), nil
}

// Of is like Fetch for a client that already has its identity.
// It takes the mode from the client, since a gateway could claim any.
func Of(c *client.Client, me dsv.Identity) View {
	return View{prefixes: me.Protected, rights: auth.CallerWith(me.Rules), endToEnd: c.EndToEnd()}
}

// Protects reports whether a namespace is protected.
func (v View) Protects(ns dsv.Namespace) bool { return v.prefixes.Covers(ns.String()) }

// CheckWrite refuses a namespace to which the client must send no value.
func (v View) CheckWrite(ns dsv.Namespace) error {
	check := auth.CheckOrdinary
	if v.endToEnd {
		check = auth.CheckEndToEndValue
	}
	return auth.WithoutExplained(check(v.prefixes, ns))
}

// CheckCopy refuses to take a value from this cluster to a namespace of target, if a node could then see a protected
// value, or if the write would be refused.
func (v View) CheckCopy(from dsv.Namespace, target View, to dsv.Namespace) error {
	if v.Protects(from) && !target.Protects(to) {
		return dsv.E(dsv.KindDenied, dsv.CodeUnprotected, fmt.Sprintf(
			"%s is protected, but the target %s is not protected: choose one that is, or have the operator run dsvctl protect", from, to))
	}
	return target.CheckWrite(to)
}

// Hidden returns the prefixes that lists and watches of a tree leave out, although the client has rights there.
// The tree "" stands for all namespaces.
func (v View) Hidden(tree string) dsv.Protected {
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
	view, err := Fetch(ctx, c)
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
