package secretio

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// listing is what a namespace or an environment has. Its names are KEY or sub/namespace:KEY.
type listing struct {
	layers []string
	counts map[string]bool      // for each name, whether it may have a value or has a fault
	faults map[string]dsv.Fault // of the names that must not be read, and must not be left out silently

	located map[string]resolve.Location // with several layers

	// These are for a single namespace.
	secrets map[dsv.Path]migrate.Listed
	torn    map[dsv.Namespace]bool // the namespaces whose pages come from several offsets of the log
}

// list lists the layers. With withGone, it also has the names that were deleted, purged or moved away.
func (o *ReadOptions) list(ctx context.Context, a *cmdutil.App, c *client.Client, layers []string, recursive, withGone bool) (*listing, error) {
	l := &listing{layers: layers, counts: map[string]bool{}, faults: map[string]dsv.Fault{}}
	if len(layers) == 1 {
		return l, o.listNamespace(ctx, a, c, l, recursive, withGone)
	}
	var err error
	l.located, err = o.LocateAll(ctx, a, c, layers, recursive, withGone)
	for name, at := range l.located {
		l.counts[name] = !at.Layer.IsZero()
		if at.Fault.Code != "" {
			l.faults[name] = at.Fault
		}
	}
	return l, err
}

func (o *ReadOptions) listNamespace(ctx context.Context, a *cmdutil.App, c *client.Client, l *listing, recursive, withGone bool) error {
	l.secrets = map[dsv.Path]migrate.Listed{}
	l.torn = map[dsv.Namespace]bool{}
	listed, err := lookup.Listed(ctx, a, c, l.layers[0], recursive, o.listOptions(withGone))
	for i, n := range listed {
		name := NameBelow(l.layers[0], n.Name)
		l.secrets[n.Path] = n
		hasExpired := n.Deleted && !n.Expires.IsZero() && (o.At.IsZero() || !n.Expires.After(o.At.Time))
		l.counts[name] = !n.Deleted || hasExpired || !o.At.IsZero()
		if hasExpired {
			detail := "has expired at " + output.FormatTime(n.Expires) + resolve.ExpiredAdvice
			l.faults[name] = dsv.Fault{Name: n.Path.String(), Code: dsv.CodeExpired, Detail: detail}
		}
		if i > 0 && listed[i-1].Path.NS == n.Path.NS && listed[i-1].Position != n.Position {
			l.torn[n.Path.NS] = true
		}
	}
	return err
}

func (o *ReadOptions) listOptions(withGone bool) dsv.ListOptions {
	// A name that was purged or moved since may have had a value at an earlier time.
	return dsv.ListOptions{Deleted: true, SyncMarks: withGone || !o.At.IsZero(), Consistency: o.Consistency}
}

// names returns the sorted names that may have a value or have a fault.
func (l *listing) names() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.counts)), func(name string) bool { return !l.counts[name] })
}

// checkFaults refuses to go without one of the names because its secret has expired or is lost.
func (l *listing) checkFaults(names []string) error {
	faults := lists.FilterMap(names, func(name string) (dsv.Fault, bool) {
		fault, found := l.faults[name]
		return fault, found
	})
	if len(faults) == 0 {
		return nil
	}
	return dotenv.Refusal(cmp.Or(strings.Join(l.layers, ","), "/"), faults)
}

// NameBelow returns the name of a listed secret in or below ns, as KEY or sub/namespace:KEY.
func NameBelow(ns string, n dsv.Name) string {
	return strings.TrimLeft(strings.TrimPrefix(n.Namespace, ns)+":"+n.Key, "/:")
}
