package transfer

import (
	"context"
	"path"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// CountAtStake counts the versions that the next write of each secret would destroy only because of a change of limits.
// scope is the secret that gets the change, or has no key if its namespace does. The error is of KindDenied if the
// token cannot see all that counts.
func CountAtStake(ctx context.Context, c *client.Client, scope dsv.Path, change dsv.LimitsChange, note output.NoteFunc) (int, error) {
	if change.MaxVersions == nil && (change.NoDestroy == nil || *change.NoDestroy) {
		return 0, nil
	}
	secrets, err := secretsOf(ctx, c, scope)
	if err != nil {
		return 0, err
	}
	f := forecast{client: c, scope: scope, change: change}
	if err := f.readNamespaces(ctx, secrets); err != nil {
		return 0, err
	}
	var total atomic.Int64
	err = forEach(ctx, note, "counted", len(secrets), func(ctx context.Context, i int) error {
		n, err := f.atStake(ctx, secrets[i])
		total.Add(int64(n))
		if dsv.CodeOf(err) == dsv.CodeNotFound {
			return nil
		}
		return err
	})
	return int(total.Load()), err
}

func secretsOf(ctx context.Context, c *client.Client, scope dsv.Path) ([]dsv.Path, error) {
	if !scope.Key.IsZero() {
		return []dsv.Path{scope}, nil
	}
	me, err := c.WhoAmI(ctx)
	if err != nil {
		return nil, err
	}
	if err := requireListAll(auth.CallerWith(me.Rules), scope.NS, true); err != nil {
		return nil, err
	}
	listed, err := migrate.Cluster{Client: c, Namespace: scope.NS.String(), Below: true}.List(ctx, dsv.ListOptions{Deleted: true})
	return lists.Map(listed, func(l migrate.Listed) dsv.Path { return l.Path }), err
}

// forecast computes the limits that will be in effect after a change.
type forecast struct {
	client *client.Client
	scope  dsv.Path
	change dsv.LimitsChange
	own    map[string]dsv.Limits // of each namespace that has one of the secrets in or below it, after the change
}

// readNamespaces fills own. A namespace that the token cannot read counts as one without limits.
func (f *forecast) readNamespaces(ctx context.Context, secrets []dsv.Path) error {
	f.own = map[string]dsv.Limits{}
	for _, p := range secrets {
		for ns := p.NS.String(); ns != "."; ns = path.Dir(ns) {
			if _, isKnown := f.own[ns]; isKnown {
				break
			}
			got, err := f.client.Limits(ctx, namespaceOf(ns), nil)
			if err != nil && dsv.KindOf(err) != dsv.KindDenied {
				return err
			}
			f.own[ns] = f.changed(dsv.Path{NS: namespaceOf(ns)}, got.Limits)
		}
	}
	return nil
}

// changed returns what the change makes of the own limits of a secret or a namespace.
func (f *forecast) changed(p dsv.Path, own dsv.Limits) dsv.Limits {
	if p == f.scope && f.change.MaxVersions != nil {
		own.MaxVersions = *f.change.MaxVersions
	}
	if p == f.scope && f.change.NoDestroy != nil {
		own.NoDestroy = *f.change.NoDestroy
	}
	return own
}

// effective returns the limits of a secret after the change.
func (f *forecast) effective(p dsv.Path, now dsv.Metadata) dsv.Limits {
	after := f.changed(p, now.Limits)
	for ns := p.NS.String(); ns != "."; ns = path.Dir(ns) {
		after.MaxVersions = max(after.MaxVersions, f.own[ns].MaxVersions)
		after.NoDestroy = after.NoDestroy || f.own[ns].NoDestroy
	}
	if f.change.MaxVersions == nil { // The node also knows the namespaces that the token cannot read.
		after.MaxVersions = now.Effective.MaxVersions
	}
	return after
}

func (f *forecast) atStake(ctx context.Context, p dsv.Path) (int, error) {
	now, err := f.client.Metadata(ctx, p, nil)
	isTrimmed := func(version uint64, l dsv.Limits) bool {
		return l.MaxVersions > 0 && !l.NoDestroy && version+uint64(l.MaxVersions) <= now.LastVersion+1
	}
	after := f.effective(p, now)
	if err != nil || !isTrimmed(1, after) {
		return 0, err
	}
	history, err := f.client.History(ctx, p, nil)
	return lists.Count(history.Versions, func(v dsv.Version) bool {
		return v.State != dsv.VersionDestroyed && isTrimmed(v.Version, after) && !isTrimmed(v.Version, now.Effective)
	}), err
}
