package audit

import (
	"encoding/binary"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/crypt"
)

// ReplicaHash stands for a replica of a caller. Logins lie outside most scopes, so an answer about them names nobody.
func ReplicaHash(caller, replica string) uint64 {
	return binary.BigEndian.Uint64(crypt.Sum([]byte(caller + " " + replica)))
}

// replicaFilter returns a function that reports whether a record is to be counted. q may be nil.
func replicaFilter(q *auditpb.Replicas) func(*auditpb.Record) bool {
	also := map[uint64]bool{}
	for _, hash := range q.GetAlso() {
		also[hash] = true
	}
	return func(r *auditpb.Record) bool {
		return r.Replica == "" || r.Time+r.Span >= q.GetSince() || also[ReplicaHash(r.Caller, r.Replica)]
	}
}

// logins finds when each replica has last logged in or renewed a token. The logins of a caller that name no replica
// count as those of the replica "".
func (a *responder) logins(q *auditpb.Logins) {
	byReplica := map[uint64]*auditpb.LastLogin{}
	sel := newSelector(&auditpb.Filter{Operation: string(dsv.AuditLogin), Since: q.Since}, a.scope)
	mayMatch := func(_ uint64, stored chain.Tags) bool {
		t := parseTags(stored)
		return t&summedBit != 0 || sel.kind.matches(t)
	}
	take := func(r *auditpb.Record) bool {
		isLogin := r.Operation == string(dsv.AuditLogin) && strings.HasPrefix(r.Caller, auth.LoginPrefix)
		mayCountLogins := r.Operation == string(dsv.AuditRequest) && strings.HasPrefix(r.Caller, "binding:")
		switch last := r.Time + r.Span; {
		case last < q.Since || r.Outcome != "":
		case r.Summed:
			a.More = a.More || isLogin || mayCountLogins
		case isLogin:
			hash := ReplicaHash(r.Caller, r.Replica)
			if byReplica[hash] == nil {
				byReplica[hash] = &auditpb.LastLogin{Replica: hash}
				a.Logins = append(a.Logins, byReplica[hash])
			}
			byReplica[hash].Time = max(byReplica[hash].Time, last)
		}
		return true
	}

	for i := range a.segments {
		s := &a.segments[i]
		if s.First < q.From || s.Newest < sel.since {
			continue
		}
		if s.First > q.From && (a.outOfTime() || len(a.Logins) > MaxElements/4) {
			a.Resume = s.First
			return
		}
		_ = a.read(s, mayMatch, take)
	}
	for _, r := range a.pending(isMinute) {
		take(r)
	}
}
