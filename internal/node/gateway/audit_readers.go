package gateway

import (
	"context"
	"math"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	auditquery "github.com/dsvault/dsv/internal/audit/query"
	"github.com/dsvault/dsv/internal/audit/readers"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

// AuditReaders says who still uses an old version of the secrets that a filter selects.
func (r *AuditReader) AuditReaders(ctx context.Context, s *Session, f dsv.AuditFilter) (dsv.AuditReaders, error) {
	return queryAudit(ctx, r, s, "readers", f, func(q *auditquery.Query) (none dsv.AuditReaders, _ error) {
		if err := r.awaitWrites(ctx, f); err != nil {
			return none, err
		}
		changedSince, exists, err := r.changedSince(ctx, s, f)
		if err != nil {
			return none, err
		}
		present := presentSettings(r.partitions.Tokens())
		present.ChangedSince = changedSince
		present.IsReused = r.hasSecret
		present.ChangedAt = r.changeTimes()
		answer, err := q.Readers(ctx, f, present)
		tree, _ := auth.ParsePrefix(f.Namespace) // queryAudit has checked it.
		answer.Partial = f.Key == "" && !audit.ScopeOf(s.Caller).HasTree(tree)
		answer.NoSecret = !exists
		return readers.Judge(answer), err
	})
}

// awaitWrites waits until this node knows all finished writes to the secrets of a filter. Otherwise it could take a
// version for current that has been replaced.
func (r *AuditReader) awaitWrites(ctx context.Context, f dsv.AuditFilter) error {
	ctx, cancel := r.secrets.withTimeout(ctx)
	defer cancel()
	ends := r.secrets.log.Ends(ctx)
	for _, p := range r.partitionsOf(f) {
		if err := r.secrets.health.CanRead(p); err != nil {
			return err
		}
		if err := r.secrets.waitLogEnd(ctx, p, ends); err != nil {
			return err
		}
	}
	return nil
}

// partitionsOf returns the partitions that can have secrets of a filter.
func (r *AuditReader) partitionsOf(f dsv.AuditFilter) (all []dsv.Partition) {
	if path, err := dsv.ParsePath(f.Namespace, f.Key); err == nil {
		return []dsv.Partition{r.partitions.PartitionOf(path.NS)}
	}
	for p := range dsv.Partition(r.partitions.Count()) {
		all = append(all, p)
	}
	return all
}

// changedSince returns [auditquery.Present.ChangedSince] for the secrets of a filter that the caller may audit, and
// whether there has ever been one.
func (r *AuditReader) changedSince(ctx context.Context, s *Session, f dsv.AuditFilter) (since int64, exists bool, _ error) {
	since = math.MaxInt64
	scope := audit.ScopeOf(s.Caller)
	for _, p := range r.partitionsOf(f) {
		err := r.secrets.throttledView(ctx, s.Caller.Account, 1, func(tx store.Txn) error {
			return eachSelected(tx, p, f, func(path dsv.Path) error {
				if !scope.HasSecret(path) {
					return nil
				}
				exists = true
				created, err := createdIfChanged(tx, p, path)
				since = min(since, created)
				return err
			})
		})
		if err != nil {
			return 0, false, err
		}
	}
	return since, exists, nil
}

// eachSelected visits each name of a partition that a filter selects, and that a secret has or had.
func eachSelected(tx store.Txn, p dsv.Partition, f dsv.AuditFilter, visit func(dsv.Path) error) error {
	if path, err := dsv.ParsePath(f.Namespace, f.Key); err == nil {
		if _, exists, err := meta.LookupSecret(tx, p, path); err != nil || !exists {
			return err
		}
		return visit(path)
	}
	for after := ""; ; {
		ns, err := meta.NextNamespace(tx, p, f.Namespace, after)
		if err != nil || ns.IsZero() {
			return err
		}
		after = ns.String()
		if !dsv.LiesUnder(after, f.Namespace) {
			continue
		}
		names, _, err := meta.List(tx, p, meta.ListQuery{NS: ns, Deleted: true, Purged: true})
		for i := 0; i < len(names) && err == nil; i++ {
			err = visit(dsv.Path{NS: ns, Key: names[i].Key})
		}
		if err != nil {
			return err
		}
	}
}

// createdIfChanged is createdAt, but returns the end of time for a name whose only version is still current.
func createdIfChanged(tx store.Txn, p dsv.Partition, path dsv.Path) (int64, error) {
	secret, _, err := meta.LookupSecret(tx, p, path)
	if err != nil {
		return 0, err
	}
	if secret.GetLastVersion() == 1 && secret.GetLive() && !meta.Expired(secret.GetExpiresUs(), time.Now().UnixMicro()) {
		return math.MaxInt64, nil
	}
	return createdAt(tx, p, path)
}

// hasSecret reports whether a name belongs to a secret now. It also does if the store cannot be read.
func (r *AuditReader) hasSecret(namespace, key string) bool {
	secret, err := r.rowOf(namespace, key)
	return meta.Exists(secret) || err != nil
}

// changeTimes returns an [auditquery.Present.ChangedAt]. A secret whose row cannot be read counts as just changed.
func (r *AuditReader) changeTimes() func(namespace, key string) time.Time {
	known := map[[2]string]time.Time{}
	return func(namespace, key string) time.Time {
		name := [2]string{namespace, key}
		if _, ok := known[name]; !ok {
			secret, err := r.rowOf(namespace, key)
			if err != nil {
				return time.Now()
			}
			known[name] = time.UnixMicro(secret.GetBoundaryUs())
		}
		return known[name]
	}
}

func (r *AuditReader) rowOf(namespace, key string) (*metapb.SecretRow, error) {
	path, err := dsv.ParsePath(namespace, key)
	if err != nil {
		return nil, err
	}
	return replica.Read(r.db, func(tx store.Txn) (*metapb.SecretRow, error) {
		secret, _, err := meta.LookupSecret(tx, r.partitions.PartitionOf(path.NS), path)
		return secret, err
	})
}

// presentSettings returns what the settings say about the tokens of readers.
func presentSettings(settings *auth.TokenSet) (present auditquery.Present) {
	bindings := settings.Policy().Bindings()
	for _, b := range bindings {
		present.LongestTTL = max(present.LongestTTL, b.TTL)
	}
	ttls := map[string]time.Duration{}
	present.LoginTTL = func(caller, name string) time.Duration {
		if ttl, known := ttls[caller]; known {
			return ttl
		}
		ttls[caller] = 0
		for _, b := range bindings {
			if pass := (auth.Pass{BindingID: b.ID, Name: name}); pass.CallerID() == caller {
				ttls[caller] = b.TTL
			}
		}
		return ttls[caller]
	}
	present.TokenEnded = func(caller string) bool {
		id, isToken := strings.CutPrefix(caller, "token:")
		return isToken && !settings.IsActive(id, time.Now().UnixMicro())
	}
	return present
}
