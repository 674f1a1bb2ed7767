// Package transfer moves many secrets at once: into a cluster from files, folders, Vault or another namespace, and out
// of it into files. It also renames and removes them.
// All names are checked before the first write, and an interrupted transfer can be repeated.
package transfer

import (
	"context"
	"path"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretfile"
	"github.com/dsvault/dsv/internal/protocol/carried"
)

// Secrets holds the values of a transfer. Its keys are KEY or sub/namespace:KEY, relative to some namespace.
type Secrets map[string]dsv.Secret

// Attributes are what a secret has beside its value, and passes on to a copy.
type Attributes = secretfile.Attributes

// AttributesOf returns the attributes of a secret that was read.
func AttributesOf(f dsv.Found) Attributes {
	return Attributes{Properties: carried.OfFound(f), Labels: f.Labels, TTLSeconds: f.TTLSeconds}
}

// ResolveName returns the path for a name of Secrets that is relative to ns.
func ResolveName(ns, name string) (dsv.Path, error) {
	return migrate.Cluster{Namespace: ns}.Path(name)
}

// namespaceOf parses a namespace, and returns the zero Namespace for an invalid name.
// No prefix covers the zero Namespace, and as a prefix it covers nothing.
func namespaceOf(name string) dsv.Namespace {
	ns, _ := dsv.ParseNamespace(name)
	return ns
}

// forEach calls do for 0 to n-1, a few at a time, and shows the progress. It stops at the first error.
func forEach(ctx context.Context, note output.NoteFunc, verb string, n int, do func(ctx context.Context, i int) error) error {
	count := note.Counter(verb, n)
	return fanout.Each(ctx, fanout.Requests, n, func(ctx context.Context, i int) error {
		if err := do(ctx, i); err != nil {
			return err
		}
		count(1)
		return nil
	})
}

// Gather gets the value of each name, a few at a time, and shows the progress. A value without bytes is left out.
func Gather(ctx context.Context, note output.NoteFunc, names []string, get func(ctx context.Context, name string) (dsv.Secret, error)) (Secrets, error) {
	values := make([]dsv.Secret, len(names))
	err := forEach(ctx, note, "read", len(names), func(ctx context.Context, i int) (err error) {
		values[i], err = get(ctx, names[i])
		return err
	})
	all := Secrets{}
	for i, v := range values {
		if v.Reveal() != nil {
			all[names[i]] = v
		}
	}
	return all, err
}

// joinName returns the name in Secrets of a key in a sub-namespace.
func joinName(sub, key string) string {
	if sub != "" && strings.Contains(key, ":") {
		return sub + "/" + key
	}
	return strings.TrimPrefix(sub+":"+key, ":")
}

// fieldName returns the name of the secret for a path through nested objects. A colon in a name separates two levels,
// as in .NET. The name of an object may have a slash at either end, like the name of a folder.
func fieldName(names []string) string {
	last := len(names) - 1
	folder := strings.Trim(path.Join(names[:last]...), "/")
	name := joinName(folder, names[last])
	return strings.Replace(name, ":", "/", strings.Count(name, ":")-1)
}
