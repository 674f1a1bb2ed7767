package gateway

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/access/review"
	"github.com/dsvault/dsv/internal/audit"
	auditquery "github.com/dsvault/dsv/internal/audit/query"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

// Members apply a change at slightly different times, so histories that differ are compared again.
const (
	historyTries = 4
	historyPause = 250 * time.Millisecond
)

// ReviewAccess says who had which rights in a period. The caller needs the verb observe and, to learn of logins and
// uses, the verb audit for all namespaces.
func (r *AuditReader) ReviewAccess(ctx context.Context, s *Session, q dsv.ReviewQuery) (none dsv.AccessReview, _ error) {
	s.Recorder.Annotate(audit.Entry{Operation: dsv.AuditList, Detail: "history of access"})
	if err := s.Authorize(OnCluster()); err != nil {
		return none, err
	}
	use := !q.WithoutUse
	if use {
		if err := s.Authorize(OnEverything(auth.Audit)); err != nil {
			return none, err
		}
	}
	built, err := r.reviewRights(ctx, s, q)
	if err != nil {
		return none, err
	}
	if use {
		chains, err := r.AuditVerify(ctx, s)
		if err != nil {
			return none, err
		}
		built.AddChains(chains)
	}
	switch {
	case !use && !built.HasBindings():
	case !audit.ScopeOf(s.Caller).All():
		built.AddHiddenUsers()
	default:
		if err := r.addUsers(ctx, s, built, use); err != nil {
			return none, err
		}
	}
	result := built.Result()
	result.Node = r.member.Node
	return result, nil
}

// reviewRights computes the rights from this node's history, and has the other members confirm that.
func (r *AuditReader) reviewRights(ctx context.Context, s *Session, q dsv.ReviewQuery) (*review.Review, error) {
	if err := r.freshness.CheckIsolation(); err != nil {
		return nil, err
	}
	release, err := r.queries.Acquire(ctx, s.Caller.Account, 1, maxConcurrentAudits)
	if err != nil {
		return nil, err
	}
	defer release()
	environments, err := replica.Read(r.db, r.recordedLayers)
	if err != nil {
		return nil, err
	}
	if err := r.checkTarget(s, q, environments); err != nil {
		return nil, err
	}
	now := time.Now().Truncate(time.Microsecond)
	members := r.peers.AuditCluster(peer.Proof{}, audit.Scope{})
	need := max(r.member.Quorum.K, len(members.Members())/2+1)
	for try := 1; ; try++ {
		history, err := replica.Read(r.db, control.ReadHistory)
		if err != nil {
			return nil, err
		}
		count := len(history.Changes)
		same, other := auditquery.Witnesses(ctx, members, count, now, history.Sum(uint64(count), now.UnixMicro()))
		if len(same) < need && len(other) > 0 && try < historyTries && sleep.For(ctx, historyPause) {
			continue
		}
		built, err := review.New(q, history, environments, now)
		if err != nil {
			return nil, err
		}
		built.AddWitnesses(same, other, need)
		return built, ctx.Err()
	}
}

func (r *AuditReader) recordedLayers(tx store.Txn) (map[dsv.Namespace]*metapb.Inheritance, error) {
	all := map[dsv.Namespace]*metapb.Inheritance{}
	for p := range dsv.Partition(r.partitions.Count()) {
		err := meta.EachLimitsRow(tx, p, func(ns dsv.Namespace, row *metapb.Limits) error {
			if row.GetInheritance() != nil {
				all[ns] = row.GetInheritance()
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (r *AuditReader) addUsers(ctx context.Context, s *Session, built *review.Review, use bool) error {
	f, rights := built.Question(use)
	var users [][]dsv.RightUser
	coverage, err := queryAudit(ctx, r, s, "review", f, func(q *auditquery.Query) (coverage dsv.AuditCoverage, err error) {
		users, coverage, err = q.Users(ctx, f, rights)
		return coverage, err
	})
	if err == nil {
		built.AddUsers(users, coverage, use)
	}
	return err
}
