// Package lookup makes the read-only requests that several groups of commands need: for names of secrets, tokens, the
// policy, members and readers. It formats their answers alike for all commands, and offers them to shell completion.
package lookup

import (
	"cmp"
	"context"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// Names lists the secrets of a namespace in order to show them. If recursive is set, it includes the namespaces below,
// and "" and "/" stand for all.
func Names(ctx context.Context, a *cmdutil.App, c *client.Client, ns string, recursive bool, o dsv.ListOptions) ([]dsv.Name, error) {
	listed, err := listWith(ctx, a, c, ns, recursive, o, migrate.Cluster.Survey)
	return lists.Map(listed, func(l migrate.Listed) dsv.Name { return l.Name }), err
}

// Listed is like Names, but returns what [migrate.Cluster.List] does, so it can choose the versions to read.
func Listed(ctx context.Context, a *cmdutil.App, c *client.Client, ns string, recursive bool, o dsv.ListOptions) ([]migrate.Listed, error) {
	return listWith(ctx, a, c, ns, recursive, o, migrate.Cluster.List)
}

func listWith(
	ctx context.Context, a *cmdutil.App, c *client.Client, ns string, recursive bool, o dsv.ListOptions,
	list func(migrate.Cluster, context.Context, dsv.ListOptions) ([]migrate.Listed, error),
) ([]migrate.Listed, error) {
	if err := a.Settings.CheckNamespace(ns); err != nil {
		return nil, err
	}
	if recursive {
		ns = strings.Trim(ns, "/")
	} else if ns == "" {
		_, err := a.Namespace() // Its error says how to name a namespace.
		return nil, err
	}
	listed, err := list(migrate.Cluster{Client: c, Namespace: ns, Below: recursive}, ctx, o)
	if err == nil && recursive {
		err = WarnOfUnlisted(ctx, a, c, ns, recursive)
	}
	return listed, err
}

// WarnOfUnlisted warns if the token's rules may hide secrets of a namespace or, if recursive is set, of those below it.
func WarnOfUnlisted(ctx context.Context, a *cmdutil.App, c *client.Client, ns string, recursive bool) error {
	id, err := c.WhoAmI(ctx)
	if err != nil {
		return err
	}
	me := auth.CallerWith(id.Rules)
	tree, _ := auth.ParsePrefix(strings.Trim(ns, "/")) // The node has accepted it.
	denied := me.AllowNamespace(auth.List, tree.Namespace())
	if recursive {
		denied = me.AllowTree(auth.List, tree)
		WarnOfHidden(a, preflight.ProtectionOf(c, id), tree.String())
	}
	if denied != nil {
		a.Note("WARNING: this token may list only a part of %s, and the rest is left out", cmp.Or(ns, "/"))
	}
	return nil
}

// WarnOfHidden warns of the protected prefixes in a tree that this client cannot see.
func WarnOfHidden(a *cmdutil.App, view preflight.Protection, tree string) {
	if hidden := view.Hidden(tree); len(hidden) > 0 {
		a.Note("WARNING: the protected secrets of %v are left out: you need an end-to-end context to see them", hidden)
	}
}

// FirstBelow returns a namespace below ns that a command has left out, or "". A recursive command leaves out none.
func FirstBelow(ctx context.Context, c *client.Client, ns string, recursive bool) (string, error) {
	if recursive {
		return "", nil
	}
	more, err := c.Namespaces(ctx, &dsv.ListOptions{Prefix: ns, After: ns, Limit: 1, Consistency: dsv.Local})
	return cmp.Or(more.Namespaces...), err
}

// NoteLeftOut says if a command that is not recursive leaves out namespaces below ns.
func NoteLeftOut(ctx context.Context, a *cmdutil.App, c *client.Client, ns string, recursive bool) {
	if next, _ := FirstBelow(ctx, c, ns, recursive); next != "" {
		a.Note("note: the namespaces below %s, like %s, are left out without --recursive", ns, next)
	}
}
