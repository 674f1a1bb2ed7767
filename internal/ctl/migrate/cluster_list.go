package migrate

import (
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/fanout"
)

// errBadName keeps a hostile node from choosing the name of a file, what a shell runs when it completes a word, or
// what a command removes.
var errBadName = dsv.E(dsv.KindInternal, dsv.CodeInternal, "the node lists a name that is not valid here")

// Listed is one secret of a list.
type Listed struct {
	dsv.Name
	Path     dsv.Path
	Position dsv.Position // the offset at which its page was read
	MovedTo  []dsv.Path   // with SyncMarks: the new paths of secrets that were moved away from this name
}

// Namespaces reads all pages of a list of namespaces.
func Namespaces(ctx context.Context, c *client.Client, o dsv.ListOptions) ([]string, error) {
	o.Limit = dsv.MaxList
	all := []string{}
	for {
		page, err := c.Namespaces(ctx, &o)
		if err != nil {
			return nil, err
		}
		for _, ns := range page.Namespaces {
			if _, err := dsv.ParseNamespace(ns); err != nil {
				return nil, errBadName
			}
		}
		all = append(all, page.Namespaces...)
		if page.Next == "" {
			return all, nil
		}
		o.After = page.Next
	}
}

// Covers reports whether a namespace is a part of the source.
func (c Cluster) Covers(ns dsv.Namespace) bool {
	if !c.Below {
		return ns.String() == c.Namespace
	}
	tree, _ := auth.ParsePrefix(c.Namespace) // A malformed one covers nothing.
	return tree.Covers(ns)
}

// List reads all pages of the secrets that o selects. It asks for each namespace, so that the holders confirm a strict
// list.
func (c Cluster) List(ctx context.Context, o dsv.ListOptions) ([]Listed, error) {
	if !c.Below {
		return c.listNamespace(ctx, c.Namespace, o)
	}
	notLive := o.Deleted || !o.ExpiresBy.IsZero()
	below := dsv.ListOptions{Prefix: c.Namespace, Deleted: notLive, SyncMarks: o.SyncMarks, Consistency: o.Consistency}
	namespaces, err := Namespaces(ctx, c.Client, below)
	if err != nil {
		return nil, err
	}
	listed, err := fanout.Map(ctx, fanout.Requests, namespaces, func(ctx context.Context, ns string) ([]Listed, error) {
		return c.listNamespace(ctx, ns, o)
	})
	if err != nil {
		return nil, err
	}
	return slices.Concat(listed...), nil
}

// Survey is List in pages that span namespaces, and a name may lack its Position. No holder confirms those pages, so a
// node that follows a stale leader gives old names and versions. Use List to choose what is read, copied or removed.
func (c Cluster) Survey(ctx context.Context, filter dsv.ListOptions) (all []Listed, _ error) {
	if !c.Below || filter.SyncMarks || filter.LastChange {
		return c.List(ctx, filter)
	}
	o := dsv.TreeOptions{Below: c.Namespace, ListOptions: filter}
	o.Limit = dsv.MaxList
	for {
		page, err := c.Client.ListTree(ctx, o)
		if err != nil {
			return nil, err
		}
		for _, name := range page.Names {
			p, err := dsv.ParsePath(name.Namespace, name.Key)
			if err != nil {
				return nil, errBadName
			}
			all = append(all, Listed{Name: name, Path: p})
		}
		if page.Next == "" {
			return all, nil
		}
		o.After = page.Next
	}
}

// listNamespace reads all pages of one namespace.
func (c Cluster) listNamespace(ctx context.Context, name string, o dsv.ListOptions) (all []Listed, _ error) {
	ns, err := dsv.ParseNamespace(name)
	if err != nil {
		return nil, err
	}
	o.Limit = dsv.MaxList
	for {
		page, err := c.Client.List(ctx, ns, &o)
		if err != nil {
			return nil, err
		}
		movedTo := map[string][]dsv.Path{}
		for _, move := range page.Moves {
			namespace, key, _ := strings.Cut(move.To, ":")
			to, err := dsv.ParsePath(namespace, key)
			if err != nil {
				return nil, errBadName
			}
			movedTo[move.Key] = append(movedTo[move.Key], to)
		}
		for _, name := range page.Names {
			key, err := dsv.ParseKey(name.Key)
			if err != nil || !c.Covers(ns) {
				return nil, errBadName
			}
			name.Namespace = ns.String()
			all = append(all, Listed{Name: name, Path: dsv.Path{NS: ns, Key: key}, Position: page.Position, MovedTo: movedTo[name.Key]})
		}
		if page.Next == "" {
			return all, nil
		}
		o.After = page.Next
	}
}
