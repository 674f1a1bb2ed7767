package query

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/readers"
)

// maxLiveReplicas is how many replicas a request can name: each byte of their hashes counts as an element.
const maxLiveReplicas = audit.MaxElements / 10

// Present tells a query what the secrets and the settings are now.
type Present struct {
	// ChangedSince is when the oldest of the selected secrets was created that has a version which is not current, in
	// microseconds. No earlier read can have left anybody behind. It is 0 if that is not known.
	ChangedSince int64
	// IsReused is as in [readers.Question].
	IsReused func(namespace, key string) bool
	// ChangedAt returns when a secret last got or lost a value, or zero if that is not known.
	ChangedAt func(namespace, key string) time.Time
	// LoginTTL returns how long a caller's token lasts after a login or a renewal, or 0 if its binding is gone.
	LoginTTL func(caller, name string) time.Duration
	// LongestTTL is the most that LoginTTL returns.
	LongestTTL time.Duration
	// TokenEnded reports whether a caller is a token that is revoked or has expired.
	TokenEnded func(caller string) bool
}

// Readers finds the last read of each caller and replica, for the secrets that a filter selects.
func (q *Query) Readers(ctx context.Context, f dsv.AuditFilter, present Present) (dsv.AuditReaders, error) {
	moves, hidden, err := q.movesInto(f)
	if err != nil {
		return dsv.AuditReaders{}, err
	}
	q.discoverChains(ctx, nil)
	loginsSince := time.Now().Add(-present.LongestTTL).UnixMicro() - maxSkew
	recent := sync.OnceValue(func() logins { return q.loginsSince(ctx, loginsSince) })

	q.replicas = &auditpb.Replicas{}
	uses, err := q.usesWithFormerNames(ctx, f, moves)
	leavesOutEnded := err == errTooManyReads && recent().areComplete && len(recent().last) <= maxLiveReplicas
	if leavesOutEnded {
		q.replicas = &auditpb.Replicas{Since: loginsSince, Also: slices.Collect(maps.Keys(recent().last))}
		uses, err = q.usesWithFormerNames(ctx, f, moves)
	}
	if err != nil {
		return dsv.AuditReaders{}, err
	}

	var found dsv.AuditReads
	found.AuditCoverage = withHidden(q.coverage(q.periodOf(f), present.ChangedSince), hidden)
	forMoves := readsOf(moves)
	hasReplicas := map[string]bool{}
	for _, u := range uses {
		u.Count -= min(u.Count, forMoves[reader{u.Caller, u.set}])
		if !u.Summed || u.Last.UnixMicro()+maxSkew >= present.ChangedSince {
			found.Reads = append(found.Reads, u.AuditUse)
		}
		hasReplicas[u.Caller] = hasReplicas[u.Caller] || u.Replica != ""
	}
	answer := readers.Question{AuditFilter: f, IsReused: present.IsReused}.Answer(found)

	for i, r := range answer.Current {
		hasLapsed := r.Replica != "" && !isLoggedIn(r, present.LoginTTL(r.Caller, r.CallerName), recent) && recent().areComplete
		answer.Current[i].TokenEnded = hasLapsed || present.TokenEnded(r.Caller)
	}
	isReplaced := readers.Replaced(answer.Current)
	behind := answer.Behind
	answer.Behind = nil
	for _, r := range behind {
		r.TokenEnded = present.TokenEnded(r.Caller)
		// A read without a replica by a caller that has replicas is from before the upgrade, and ends like one of them.
		ttl := present.LoginTTL(r.Caller, r.CallerName)
		switch {
		case !hasReplicas[r.Caller] || isLoggedIn(r, ttl, recent):
			answer.Behind = append(answer.Behind, r)
		case ttl > 0 && !isReplaced(r) && time.Since(present.ChangedAt(r.Namespace, r.Key)) < ttl: // Its restart may be yet to come.
			answer.Behind = append(answer.Behind, r)
		case isReplaced(r) && recent().areComplete:
			answer.Ended = append(answer.Ended, r)
		default:
			r.Shared = false // The doubt is about its silence.
			answer.Uncertain = append(answer.Uncertain, r)
		}
	}
	return readers.Judge(answer), ctx.Err()
}

func (q *Query) usesWithFormerNames(ctx context.Context, f dsv.AuditFilter, moves []Move) ([]readRow, error) {
	uses, err := q.uses(ctx, f, dsv.AuditByCaller)
	if err != nil {
		return nil, err
	}
	return q.withFormerReaders(ctx, f, uses, moves)
}

// isLoggedIn reports whether a replica may still have a valid token: it has read, logged in or renewed within its TTL.
func isLoggedIn(r dsv.AuditReader, ttl time.Duration, recent func() logins) bool {
	since := time.Now().Add(-ttl)
	return ttl > 0 && (r.Last.After(since) || recent().last[audit.ReplicaHash(r.Caller, r.Replica)] > since.UnixMicro())
}

// logins are the logins and renewals of some recent time.
type logins struct {
	last        map[uint64]int64 // by audit.ReplicaHash
	areComplete bool             // Only a login's gateway records it, so every node's records are needed.
}

func (q *Query) loginsSince(ctx context.Context, since int64) logins {
	request := func(from uint64) *auditpb.Request {
		return &auditpb.Request{Question: &auditpb.Request_Logins{Logins: &auditpb.Logins{Since: since, From: from}}}
	}
	var mu sync.Mutex
	last := map[uint64]int64{}
	someAreMissing := false
	q.eachSource(q.sources, func(_ int, s *source) {
		q.scan(ctx, s, request, func(response *auditpb.Response) bool {
			mu.Lock()
			defer mu.Unlock()
			for _, login := range response.Logins {
				last[login.Replica] = max(last[login.Replica], login.Time)
			}
			someAreMissing = someAreMissing || response.More || len(last) > maxSubjects
			return len(last) <= maxSubjects
		})
	})
	hasGap := slices.ContainsFunc(q.gaps(), func(g gap) bool { return g.overlaps(period{since, openEnded}) })
	return logins{last, !someAreMissing && !hasGap}
}
