package query

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/base/lists"
)

var errTooManyUses = dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge,
	"too many rights and callers match: ask for a namespace, a right or a shorter time")

// Users returns for each right who has used it, or has logged in with it. The filter's times say which gaps matter.
// With the operation login, it finds only the logins. The scope must have all records.
func (q *Query) Users(ctx context.Context, f dsv.AuditFilter, rights []*auditpb.Right) ([][]dsv.RightUser, dsv.AuditCoverage, error) {
	q.discoverChains(ctx, nil)
	question := &auditpb.Uses{Filter: encodeFilter(f), Rights: rights}
	for _, right := range rights {
		for _, a := range right.Admissions {
			question.Filter.Since = min(question.Filter.Since, a.Since)
		}
	}
	if slices.ContainsFunc(rights, func(r *auditpb.Right) bool { return len(r.Admissions) > 0 }) {
		question.Logins = q.loginsWithSeveralAdmissions(ctx, question.Filter)
	}
	if proto.Size(question) > maxQueryBytes {
		return nil, dsv.AuditCoverage{}, errTooManyUses
	}
	type user struct {
		right  uint64
		caller string
	}
	tallies := map[user]*sourceTallies{}
	q.scanUses(ctx, question, func(s *source, r *auditpb.Record) bool {
		key := user{r.Sequence, r.Caller}
		if tallies[key] == nil {
			tallies[key] = &sourceTallies{sample: r}
		}
		tallies[key].of(s).add(r)
		return len(tallies) <= maxSubjects
	})
	if len(tallies) > maxSubjects {
		return nil, dsv.AuditCoverage{}, errTooManyUses
	}
	users := make([][]dsv.RightUser, len(rights))
	for key, t := range tallies {
		if key.right < uint64(len(rights)) {
			users[key.right] = append(users[key.right], userOf(t.total(), rights[key.right].Period.Until))
		}
	}
	return users, q.coverage(q.periodOf(f), 0), ctx.Err()
}

// userOf converts the tallies of a caller. A holder's records count even if no gateway has them. Merged records may
// reach past the end of the right.
func userOf(f *fetches, until int64) dsv.RightUser {
	uses := f.read
	for _, given := range f.holders {
		uses.count = max(uses.count, given.count)
		uses.last = max(uses.last, given.last)
	}
	return dsv.RightUser{
		Caller:    f.sample.Caller,
		Name:      f.sample.CallerName,
		Logins:    f.other.count,
		LastLogin: timeOf(min(f.other.last, until)),
		Uses:      uses.count,
		LastUsed:  timeOf(min(uses.last, until)),
	}
}

// loginsWithSeveralAdmissions returns one record for each caller and list of admissions, from its first to its last login.
func (q *Query) loginsWithSeveralAdmissions(ctx context.Context, f *auditpb.Filter) (logins []*auditpb.Record) {
	filter := &auditpb.Filter{Operation: string(dsv.AuditLogin), Since: f.Since, Until: f.Until}
	seen := map[[2]string]*auditpb.Record{}
	q.scanUses(ctx, &auditpb.Uses{Filter: filter}, func(_ *source, r *auditpb.Record) bool {
		key := [2]string{r.Caller, r.Detail}
		if seen[key] == nil {
			seen[key] = r
			logins = append(logins, r)
		} else {
			audit.Merge(seen[key], r)
		}
		return len(logins) <= audit.MaxElements
	})
	return logins
}

// scanUses asks all sources, and calls take with one record at a time until it returns false.
func (q *Query) scanUses(ctx context.Context, question *auditpb.Uses, take func(*source, *auditpb.Record) bool) {
	requestFor := func(openFolds bool) func(uint64) *auditpb.Request {
		return func(from uint64) *auditpb.Request {
			page := &auditpb.Uses{Filter: question.Filter, Rights: question.Rights, Logins: question.Logins}
			page.From, page.OpenFolds = from, openFolds
			return &auditpb.Request{Question: &auditpb.Request_Uses{Uses: page}}
		}
	}
	var mu sync.Mutex
	q.eachSource(q.sources, func(_ int, s *source) {
		q.scanWithOpenFolds(ctx, s, requestFor, func(response *auditpb.Response) bool {
			mu.Lock()
			defer mu.Unlock()
			return !slices.ContainsFunc(response.Records, func(r *auditpb.Record) bool { return !take(s, r) })
		})
	})
}

// Witnesses returns the members whose history of access has the hash sum, as in control.History.Sum, and those that
// answer with another.
func Witnesses(ctx context.Context, c audit.Cluster, count int, until time.Time, sum []byte) (same, other []dsv.NodeID) {
	q := New(Config{Cluster: c})
	question := &auditpb.Request_History{History: &auditpb.History{Count: uint64(count), Until: until.UnixMicro()}}
	responses := make([]*auditpb.Response, len(q.members))
	lists.Parallel(q.members, func(i int, member dsv.NodeID) {
		responses[i] = q.queryMember(ctx, member, &auditpb.Request{Question: question}, nil)
	})
	for i, response := range responses {
		if bytes.Equal(response.GetHistory(), sum) {
			same = append(same, q.members[i])
		} else if response != nil {
			other = append(other, q.members[i])
		}
	}
	return same, other
}
