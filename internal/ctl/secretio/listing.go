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

// listing is what the layers of a namespace have. Its names are KEY or sub/namespace:KEY.
type listing struct {
	layers  []string
	secrets map[dsv.Path]migrate.Listed
	unused  []string               // the layers that list nothing
	torn    map[dsv.Namespace]bool // the namespaces whose pages come from several offsets of the log

	counts  map[string]bool           // for each name, whether it may have a value or has expired
	expired map[string]migrate.Listed // the names whose value would come from a secret that has expired
}

// list lists the layers, of which later ones win. With withGone, it also has the names that were purged or moved away.
func (o *ReadOptions) list(ctx context.Context, a *cmdutil.App, c *client.Client, layers []string, recursive, withGone bool) (*listing, error) {
	l := &listing{
		layers:  layers,
		secrets: map[dsv.Path]migrate.Listed{},
		torn:    map[dsv.Namespace]bool{},
		counts:  map[string]bool{},
		expired: map[string]migrate.Listed{},
	}
	// A name that was purged or moved since may have had a value at an earlier time.
	options := dsv.ListOptions{Deleted: true, SyncMarks: withGone || !o.At.IsZero(), Consistency: o.Consistency}
	for _, layer := range layers {
		listed, err := lookup.Listed(ctx, a, c, layer, recursive, options)
		if err != nil {
			return nil, err
		}
		for i, n := range listed {
			l.add(NameBelow(layer, n.Name), n, o.At)
			if i > 0 && listed[i-1].Path.NS == n.Path.NS && listed[i-1].Position != n.Position {
				l.torn[n.Path.NS] = true
			}
		}
		isLive := func(n migrate.Listed) bool { return !n.Deleted }
		switch {
		case len(layers) == 1:
		case len(listed) == 0:
			l.unused = append(l.unused, layer)
		case o.At.IsZero() && !slices.ContainsFunc(listed, isLive):
			a.Note("WARNING: there is no secret in %s: all are deleted or have expired", layer)
		}
	}
	return l, nil
}

func (l *listing) add(name string, n migrate.Listed, at cmdutil.Instant) {
	l.secrets[n.Path] = n
	hasExpired := n.Deleted && !n.Expires.IsZero() && (at.IsZero() || !n.Expires.After(at.Time))
	l.counts[name] = l.counts[name] || !n.Deleted || hasExpired || !at.IsZero()
	if hasExpired {
		l.expired[name] = n
	} else if !n.Deleted {
		delete(l.expired, name)
	}
}

// names returns the sorted names that may have a value or have expired.
func (l *listing) names() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.counts)), func(name string) bool { return !l.counts[name] })
}

// checkNoneExpired refuses to go without one of the names because its secret has expired.
func (l *listing) checkNoneExpired(names []string) error {
	faults := lists.FilterMap(names, func(name string) (dsv.Fault, bool) {
		n, hasExpired := l.expired[name]
		detail := "has expired at " + output.FormatTime(n.Expires) + resolve.ExpiredAdvice
		return dsv.Fault{Name: n.Path.String(), Code: dsv.CodeExpired, Detail: detail}, hasExpired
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
