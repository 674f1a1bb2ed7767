package migrate

import (
	"context"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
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

// List reads all pages of the secrets that o selects.
func (c Cluster) List(ctx context.Context, o dsv.ListOptions) (all []Listed, err error) {
	namespaces := []string{c.Namespace}
	if c.Below {
		notLive := o.Deleted || !o.ExpiresBy.IsZero()
		below := dsv.ListOptions{Prefix: c.Namespace, Deleted: notLive, SyncMarks: o.SyncMarks, Consistency: o.Consistency}
		namespaces, err = Namespaces(ctx, c.Client, below)
		if err != nil {
			return nil, err
		}
	}
	o.Limit = dsv.MaxList
	for len(namespaces) > 0 {
		ns, err := dsv.ParseNamespace(namespaces[0])
		if err != nil {
			return nil, err
		}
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
		o.After = page.Next
		if o.After == "" {
			namespaces = namespaces[1:]
		}
	}
	return all, nil
}
