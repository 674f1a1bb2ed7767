package gateway

import (
	"cmp"
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/access/review"
	"github.com/dsvault/dsv/internal/audit"
	auditquery "github.com/dsvault/dsv/internal/audit/query"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

// AuditTimeout is how long a query of the audit log may take, since it may read all audit records of all nodes.
const AuditTimeout = auditquery.Timeout

// maxConcurrentAudits bounds the concurrent queries of one account.
const maxConcurrentAudits = 2

// AuditReader answers queries of the audit log from the audit records of all members.
type AuditReader struct {
	member     replica.Member
	db         *replica.Database
	partitions *replica.Partitions
	freshness  *replica.Freshness

	secrets   *Secrets
	peers     *peer.Peers
	retention time.Duration // as Config.AuditRetention
	queries   limit.Queue   // by account
}

func newAuditReader(cfg Config, secrets *Secrets) *AuditReader {
	return &AuditReader{
		member:     cfg.Member,
		db:         cfg.Database,
		partitions: cfg.Partitions,
		freshness:  cfg.Freshness,

		secrets:   secrets,
		peers:     cfg.Peers,
		retention: cfg.AuditRetention,
	}
}

// AuditEvents returns one page of events, the newest first.
func (r *AuditReader) AuditEvents(
	ctx context.Context, s *Session, f dsv.AuditFilter, after string, limit int,
) (dsv.AuditEvents, error) {
	return queryAudit(ctx, r, s, "list", f, func(q *auditquery.Query) (dsv.AuditEvents, error) {
		page, err := q.Events(ctx, f, after, limit)
		page.IsToken = f.Caller != "" && audit.ScopeOf(s.Caller).All() && isKnownToken(r.db, f.Caller)
		return page, err
	})
}

// AuditReads sums up who has read which values.
func (r *AuditReader) AuditReads(
	ctx context.Context, s *Session, f dsv.AuditFilter, by dsv.AuditGrouping,
) (dsv.AuditReads, error) {
	return queryAudit(ctx, r, s, "reads", f, func(q *auditquery.Query) (dsv.AuditReads, error) {
		if by == dsv.AuditByExposure {
			return q.Exposure(ctx, f, r.writtenBy)
		}
		return q.Reads(ctx, f, by)
	})
}

// AuditRecords returns one page of an export.
func (r *AuditReader) AuditRecords(
	ctx context.Context, s *Session, f dsv.AuditFilter, after string, limit int,
) (dsv.AuditRecords, error) {
	return queryAudit(ctx, r, s, "export", f, func(q *auditquery.Query) (dsv.AuditRecords, error) {
		return q.Export(ctx, f, after, limit)
	})
}

// AuditVerify checks the audit chain of each node. It needs the verb audit for all namespaces.
func (r *AuditReader) AuditVerify(ctx context.Context, s *Session) (dsv.AuditChains, error) {
	if err := s.Authorize(OnEverything(auth.Audit)); err != nil {
		return dsv.AuditChains{}, err
	}
	return queryAudit(ctx, r, s, "verify", dsv.AuditFilter{}, func(q *auditquery.Query) (dsv.AuditChains, error) {
		return q.Verify(ctx)
	})
}

// CheckAudit refuses a filter that is malformed, or of which the caller may see nothing.
func (s *Session) CheckAudit(f dsv.AuditFilter) error {
	if err := f.Check(); err != nil {
		return err
	}
	if path, err := dsv.ParsePath(f.Namespace, f.Key); err == nil {
		return s.Authorize(OnSecret(auth.Audit, path))
	}
	tree, err := auth.ParsePrefix(f.Namespace)
	if err != nil {
		return err
	}
	return s.Authorize(Access{Scope: ScopeTree, Verbs: auth.Audit, Tree: tree})
}

func queryAudit[T any](
	ctx context.Context, r *AuditReader, s *Session, name string, f dsv.AuditFilter,
	run func(*auditquery.Query) (T, error),
) (none T, _ error) {
	if err := s.CheckAudit(f); err != nil {
		return none, err
	}
	s.Recorder.Annotate(audit.Entry{Detail: name})
	if err := r.freshness.CheckIsolation(); err != nil {
		return none, err
	}
	release, err := r.queries.Acquire(ctx, s.Caller.Account, 1, maxConcurrentAudits)
	if err != nil {
		return none, err
	}
	defer release()
	versions := versionFinder{db: r.db, partitions: r.partitions, known: map[dsv.ShareSet]foundVersion{}, scanned: map[dsv.Path]uint64{}}
	scope := audit.ScopeOf(s.Caller)
	callerSince, secretSince := r.auditSubjectsSince(f)
	changes := review.NewEvents(func() (control.History, error) { return replica.Read(r.db, control.ReadHistory) })
	res, err := run(auditquery.New(auditquery.Config{
		Changes:     changes,
		CallerSince: callerSince,
		SecretSince: secretSince,
		Cluster:     r.peers.AuditCluster(s.proof(auth.Audit), scope),
		Scope:       scope,
		ClusterID:   r.member.ClusterID,
		K:           r.member.Quorum.K,
		Keep:        r.retention,
		Version:     versions.find,
		Moves:       moveFinder{db: r.db, partitions: r.partitions, tracker: meta.NewTracker(r.partitions.Count())},
	}))
	s.Recorder.Annotate(audit.Entry{Detail: queryDetail(r.db, name, f.Caller, res)})
	return res, cmp.Or(err, changes.Err())
}

// auditSubjectsSince returns when the caller and the secret of a filter were created. A time is 0 if that is not
// certain, so that the query covers all time.
func (r *AuditReader) auditSubjectsSince(f dsv.AuditFilter) (caller, secret int64) {
	_ = r.db.View(func(tx store.Txn) error {
		if created, err := control.CallerSince(tx, f.Caller); err == nil {
			caller = created
		}
		path, err := dsv.ParsePath(f.Namespace, f.Key)
		if err != nil {
			return nil
		}
		secret, err = createdAt(tx, r.partitions.PartitionOf(path.NS), path)
		return err
	})
	return notInFuture(caller), secret
}

// createdAt returns when a name got its first version, or 0 if its values may be older than that.
func createdAt(tx store.Txn, p dsv.Partition, path dsv.Path) (int64, error) {
	first, ok, err := meta.LookupVersion(tx, p, path, 1)
	if !ok || err != nil || first.Imported != nil || len(first.Intervals) == 0 {
		return 0, err
	}
	// An older secret may have moved to this name since.
	if present, _, err := meta.LookupByPublicNumber(tx, p, path, 1); err != nil || present.Imported != nil {
		return 0, err
	}
	return notInFuture(first.Intervals[0].From), nil
}

// notInFuture returns t, or 0 if that log time lies in the future. Audit records are dated by the nodes' clocks, so a
// query that started at such a time would miss them.
func notInFuture(t int64) int64 {
	if t > time.Now().UnixMicro() {
		return 0
	}
	return t
}

// versionFinder finds versions by their share sets, for one query.
type versionFinder struct {
	db         *replica.Database
	partitions *replica.Partitions
	known      map[dsv.ShareSet]foundVersion
	scanned    map[dsv.Path]uint64 // secrets whose versions are all known, each with the last one that was purged
}

type foundVersion struct {
	number uint64
	state  string
}

// find returns the number and state of the version with a share set. It tries the version number in hint first, and
// reads the secret's whole history only if the hint is wrong. For a version that this node does not know yet, it
// returns the hint and no state.
func (f versionFinder) find(path dsv.Path, set dsv.ShareSet, hint uint64) (number uint64, state string) {
	_, known := f.known[set]
	_, scanned := f.scanned[path]
	if !known && !scanned {
		_ = f.db.View(func(tx store.Txn) error { return f.load(tx, path, set, hint) })
	}
	if v, ok := f.known[set]; ok {
		return v.number, v.state
	}
	if 0 < hint && hint <= f.scanned[path] {
		return 0, dsv.VersionDestroyed // Its number may be that of another version by now.
	}
	return hint, ""
}

// auditState is like stateOf, but only a version that was replaced counts as past. The last version is reported as
// deleted or expired instead: an undelete brings its value back, so an attacker must not be able to get it off the list
// by deleting it.
func auditState(v meta.Version, last uint64) string {
	now := time.Now().UnixMicro()
	state := stateOf(v.At(now))
	switch {
	case state != dsv.VersionPast || v.Number < last:
		return state
	case meta.Expired(v.Expires, now):
		return string(dsv.CodeExpired)
	}
	return string(dsv.CodeDeleted)
}

func (f versionFinder) load(tx store.Txn, path dsv.Path, set dsv.ShareSet, hint uint64) error {
	p := f.partitions.PartitionOf(path.NS)
	last, _, err := meta.LookupByPublicNumber(tx, p, path, 0)
	if err != nil {
		return err
	}
	remember := func(v meta.Version) error {
		f.known[v.ShareSet] = foundVersion{v.PublicNumber(), auditState(v, last.Number)}
		return nil
	}
	v, ok, err := meta.LookupVersion(tx, p, path, hint)
	if err == nil && ok && v.ShareSet == set {
		return remember(v)
	}
	if _, err := meta.History(tx, p, path, remember); err != nil {
		return err
	}
	secret, _, err := meta.LookupSecret(tx, p, path)
	f.scanned[path] = secret.GetPurgedTo()
	return err
}
