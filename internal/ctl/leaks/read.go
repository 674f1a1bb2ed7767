// Package leaks finds where the values of secrets are: in files and streams, or in other secrets. It compares in this
// process, so no node learns a hash of a value, and it writes nothing to disk. It implements dsvctl scan.
package leaks

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/match"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// Version is a version of a secret with its value.
type Version struct {
	Path   dsv.Path
	Number uint64
	Live   bool
	Value  dsv.Secret
	Mark   match.NotSecretMark // of the secret
}

// Unread is something that a result does not cover, and the reason.
type Unread struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

// Reader reads values. It goes on after one that it cannot read, and keeps a list of those.
type Reader struct {
	Client *client.Client
	Except Except
	Unread []Unread

	AllowEmpty bool // a namespace without secrets is no mistake
	NoHistory  bool // StillExposed has skipped secrets whose history the token may not read
}

// ReadNamespace reads the live versions in a namespace. With old, it also reads all other versions that still have a value.
// With below, it includes the namespaces below, and "" stands for all.
func (r *Reader) ReadNamespace(ctx context.Context, ns string, below, old bool) ([]Version, error) {
	listed, err := r.list(ctx, ns, below, old)
	if err != nil {
		return nil, err
	}
	return r.read(ctx, listed, old)
}

// list returns the secrets of a namespace, and adds to Unread what it cannot see.
func (r *Reader) list(ctx context.Context, ns string, below, old bool) ([]migrate.Listed, error) {
	cluster := migrate.Cluster{Client: r.Client, Namespace: ns, Below: below}
	listed, err := cluster.List(ctx, dsv.ListOptions{Deleted: old})
	if dsv.KindOf(err) == dsv.KindDenied {
		r.Unread = append(r.Unread, Unread{namespaceName(ns), err.Error()})
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if err := r.noteHidden(ctx, ns, below); err != nil {
		return nil, err
	}
	if len(listed) == 0 && ns != "" && !r.AllowEmpty {
		reason := "it has no secret: check the name"
		if !below {
			reason += ", or add -r for the namespaces below it"
		}
		r.Unread = append(r.Unread, Unread{namespaceName(ns), reason})
	}
	return listed, nil
}

// read reads each of the listed secrets once, in batches.
func (r *Reader) read(ctx context.Context, listed []migrate.Listed, old bool) ([]Version, error) {
	var wanted, changed []Version
	seen := map[dsv.Path]bool{}
	for _, l := range listed {
		if seen[l.Path] || r.Except.has(l.Path, "") {
			continue
		}
		seen[l.Path] = true
		secret := Version{Path: l.Path, Mark: match.MarkOf(l.Labels)}
		if !l.Deleted {
			wanted = append(wanted, secret)
		}
		if old && (l.Deleted || l.Version > 1) {
			changed = append(changed, secret)
		}
	}
	histories := migrate.ListHistories(ctx, r.Client, lists.Map(changed, func(v Version) dsv.Path { return v.Path })...)
	earlier, err := r.collect(ctx, changed, func(ctx context.Context, secret Version) ([]Version, error) {
		return oldVersions(ctx, histories, secret)
	})
	if err != nil {
		return nil, err
	}
	return r.getAll(ctx, slices.Concat(wanted, earlier))
}

func namespaceName(ns string) string {
	if ns == "" {
		return "all namespaces"
	}
	return ns + ":"
}

// noteHidden adds to Unread what a list omits without an error.
func (r *Reader) noteHidden(ctx context.Context, ns string, below bool) error {
	id, err := r.Client.WhoAmI(ctx)
	if err != nil {
		return err
	}
	me := auth.CallerWith(id.Rules)
	tree, _ := auth.ParsePrefix(ns) // The node has accepted it.
	denied := me.AllowNamespace(auth.List, tree.Namespace())
	if below {
		denied = me.AllowTree(auth.List, tree)
		if hidden := preflight.ProtectionOf(r.Client, id).Hidden(tree.String()); len(hidden) > 0 {
			r.Unread = append(r.Unread, Unread{fmt.Sprint(hidden), "protected secrets need an end-to-end context"})
		}
	}
	if denied != nil {
		r.Unread = append(r.Unread, Unread{namespaceName(ns), "this token may list only a part"})
	}
	return nil
}

var errNoHistory = errors.New("its earlier versions need the history right: " +
	"use a token that has it, or leave them out with --all-versions=false")

func oldVersions(ctx context.Context, histories migrate.Histories, secret Version) ([]Version, error) {
	history, err := histories.Versions(ctx, secret.Path)
	if dsv.KindOf(err) == dsv.KindDenied {
		return nil, errNoHistory
	}
	return lists.FilterMap(history.Versions, func(v dsv.Version) (Version, bool) {
		earlier := secret
		earlier.Number = v.Version
		return earlier, v.State != dsv.VersionCurrent && v.State != dsv.VersionDestroyed
	}), err
}

// get reads the live version if v has no number.
func (r *Reader) get(ctx context.Context, v Version) ([]Version, error) {
	found, err := r.Client.Get(ctx, v.Path, &dsv.ReadOptions{Version: v.Number})
	if err != nil {
		return nil, err
	}
	v.Mark = match.MarkOf(found.Labels)
	return []Version{v.with(found)}, nil
}

func (v Version) with(found dsv.Found) Version {
	v.Number = found.Version
	v.Live = found.State == dsv.VersionCurrent
	v.Value = found.Value
	return v
}

// concernsAll reports whether all other calls would get an error too.
func concernsAll(err error) bool {
	return dsv.KindOf(err) == dsv.KindUnauthenticated || dsv.CodeOf(err) == client.CodeUnreachable
}

// collect calls fetch for each version, and joins the results in order.
// It stops early only after an error that all other calls would get too.
func (r *Reader) collect(ctx context.Context, all []Version, fetch func(context.Context, Version) ([]Version, error)) ([]Version, error) {
	answers := make([][]Version, len(all))
	errs := make([]error, len(all))
	err := fanout.Each(ctx, fanout.Requests, len(all), func(ctx context.Context, i int) error {
		answers[i], errs[i] = fetch(ctx, all[i])
		if concernsAll(errs[i]) {
			return errs[i]
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	for i, err := range errs {
		if err != nil {
			r.Unread = append(r.Unread, Unread{versionName(all[i].Path.String(), all[i].Number), err.Error()})
		}
	}
	return slices.Concat(answers...), nil
}

func versionName(secret string, number uint64) string {
	if number == 0 {
		return secret
	}
	return fmt.Sprintf("%s@%d", secret, number)
}
