// Package query queries the audit logs of all members, and joins their audit records. It trusts no single member: a
// read shows up if any of its holders has recorded it, and every result says whose records it lacks.
package query

import (
	"cmp"
	"context"
	"encoding/base64"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

const (
	// requestTimeout is how long a member has for one response.
	requestTimeout = 4 * time.Second
	// scanTimeout is how long a member has for all responses about its whole chain.
	scanTimeout = 4 * time.Minute
	// Timeout is enough for any query.
	Timeout = 5 * time.Minute
)

// Config configures a Query. All fields but the two times are required, except that Verify needs only Cluster,
// ClusterID and Keep.
type Config struct {
	Cluster   audit.Cluster // queries on behalf of the caller
	Scope     audit.Scope   // of the caller
	ClusterID string
	K         int
	Keep      time.Duration
	// CallerSince is when the caller of the filter was created, and SecretSince when its secret was, in microseconds.
	// Gaps before that do not matter. They are 0 if that is not known.
	CallerSince, SecretSince int64
	// Version returns the number and the state of the version that has a share set. hint is the number that the
	// gateway has named.
	Version func(path dsv.Path, set dsv.ShareSet, hint uint64) (number uint64, state string)
	// Moves may be nil. Then no query follows a secret to another name.
	Moves Moves
	// Changes may be nil. Then no event comes from the history of access, or has anything of it.
	Changes Changes
}

// Query is one query of the whole cluster. A member that fails to answer is not asked again.
type Query struct {
	cfg     Config
	members []dsv.NodeID

	chains  []*knownChain // see discoverChains
	sources []*source
	// expiredUntil has what each member reports: see auditpb.Response.
	expiredUntil map[dsv.NodeID]int64

	mu     sync.Mutex
	silent map[dsv.NodeID]error

	replicas *auditpb.Replicas // those whose reads are kept apart; nil for none
}

// New returns a Query, which serves one call of one of its methods.
func New(cfg Config) *Query {
	return &Query{cfg: cfg, members: cfg.Cluster.Members(), silent: map[dsv.NodeID]error{}, expiredUntil: map[dsv.NodeID]int64{}}
}

// queryMember sends a request to a member, and returns nil if that fails. The member then counts as unreachable, unless
// tolerate accepts the error.
func (q *Query) queryMember(
	ctx context.Context, member dsv.NodeID, request *auditpb.Request, tolerate func(error) bool,
) *auditpb.Response {
	if !q.reachable(member) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := q.cfg.Cluster.Query(ctx, member, request)
	if err == nil {
		return response
	}
	if tolerate == nil || !tolerate(err) {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.silent[member] = err
	}
	return nil
}

// querySource sends a request to a source, and returns nil if that fails. Only one goroutine at a time may query a source.
func (q *Query) querySource(ctx context.Context, s *source, request *auditpb.Request) *auditpb.Response {
	request = &auditpb.Request{Question: request.Question}
	if s.isCopy {
		request.Copy = s.Name
	}
	response := q.queryMember(ctx, s.member, request, func(err error) bool {
		s.deleted = s.isCopy && dsv.KindOf(err) == dsv.KindOf(audit.ErrNoCopy)
		return s.deleted
	})
	if response == nil {
		return nil
	}
	if response.Since > s.Since {
		s.Since = response.Since
		s.Dropped = true
	}
	s.damaged = s.damaged || response.Damaged
	return response
}

// eachSource calls visit for each source with its index. Members are visited in parallel, and the sources of one member
// in turn.
func (q *Query) eachSource(sources []*source, visit func(i int, s *source)) {
	lists.Parallel(q.members, func(_ int, member dsv.NodeID) {
		for i, s := range sources {
			if s.member == member {
				visit(i, s)
			}
		}
	})
}

// queryAll returns the responses in the order of the sources.
func (q *Query) queryAll(ctx context.Context, request *auditpb.Request) []*auditpb.Response {
	responses := make([]*auditpb.Response, len(q.sources))
	q.eachSource(q.sources, func(i int, s *source) { responses[i] = q.querySource(ctx, s, request) })
	return responses
}

// scan queries a source page by page, until it has gone through its chain or each returns false.
func (q *Query) scan(
	ctx context.Context, s *source, request func(from uint64) *auditpb.Request, each func(*auditpb.Response) bool,
) {
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	for from := uint64(0); ; {
		response := q.querySource(ctx, s, request(from))
		if response == nil || !each(response) || response.Resume <= from {
			return
		}
		from = response.Resume
	}
}

func (q *Query) reachable(node dsv.NodeID) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Contains(q.members, node) && q.silent[node] == nil
}

// sortedNodes never returns nil, so its result encodes as a JSON array.
func sortedNodes[V any](m map[dsv.NodeID]V) []dsv.NodeID {
	return append([]dsv.NodeID{}, slices.Sorted(maps.Keys(m))...)
}

// timeOf converts a time and clamps negative ones, so that a member's false time cannot make a result that no client can parse.
func timeOf(micros int64) dsv.Time { return dsv.TimeOf(max(micros, 0)) }

// record is an audit record with the node that wrote it, and the id of its chain.
type record struct {
	*auditpb.Record
	node  dsv.NodeID
	chain string
}

func (s *source) record(r *auditpb.Record) record { return record{r, s.name.Node, s.name.ID} }

func (r record) sortKey() *auditpb.SortKey { return audit.SortKeyOf(r.node, r.Record) }
func (r record) subject() audit.Subject    { return audit.SubjectOf(r.node, r.Record) }
func (r record) ofHolder() bool            { return r.GivenTo != "" }

// version returns the number and the state of the version that a record is about.
func (q *Query) version(r *auditpb.Record) (number uint64, state string) {
	set, setErr := dsv.ShareSetFromBytes(r.ShareSet)
	path, pathErr := dsv.ParsePath(r.Namespace, r.Key)
	if setErr != nil || pathErr != nil {
		return r.Version, ""
	}
	return q.cfg.Version(path, set, r.Version)
}

// caller returns whom a record is about. A summed record without a namespace shows in every scope, since it may concern
// any secret. Its caller may belong to another team, so only the scope of all namespaces learns who it is.
func (q *Query) caller(r *auditpb.Record) (id, name string) {
	if r.Namespace == "" && !q.cfg.Scope.All() {
		return "", ""
	}
	return r.Caller, r.CallerName
}

func (q *Query) facts(r record) dsv.AuditFacts {
	version, _ := q.version(r.Record)
	caller, name := q.caller(r.Record)
	replica := r.Replica
	if caller == "" {
		replica = ""
	}
	before, after := q.change(r.Record)
	return dsv.AuditFacts{
		Time:       timeOf(r.Time),
		Last:       timeOf(r.Time + r.Span),
		Count:      r.Count,
		Operation:  dsv.AuditOp(r.Operation),
		Outcome:    cmp.Or(r.Outcome, dsv.AuditOK),
		Caller:     caller,
		CallerName: name,
		Replica:    replica,
		Namespace:  r.Namespace,
		Key:        r.Key,
		Version:    version,
		Gateway:    r.subject().Gateway,
		Address:    r.Address,
		RequestID:  r.RequestId,
		Detail:     r.Detail,
		Summed:     r.Summed,
		Before:     before,
		After:      after,
	}
}

func problemsOf(node dsv.NodeID, response *auditpb.Response) []dsv.AuditProblem {
	return lists.Map(response.Problems, func(p *auditpb.Problem) dsv.AuditProblem {
		return dsv.AuditProblem{Node: node, Kind: p.Kind, Time: timeOf(p.Time), Detail: p.Detail}
	})
}

func encodeFilter(f dsv.AuditFilter) *auditpb.Filter {
	filter := &auditpb.Filter{
		Namespace: f.Namespace,
		Key:       f.Key,
		Caller:    f.Caller,
		Operation: string(f.Operation),
		Outcome:   f.Outcome,
		Since:     max(f.Since.UnixMicro(), 0),
	}
	if !f.Until.IsZero() {
		filter.Until = max(f.Until.UnixMicro(), 1)
	}
	return filter
}

func encodeCursor(m proto.Message) string {
	return base64.RawURLEncoding.EncodeToString(wire.Marshal(m))
}

// decodeCursor accepts only what encodeCursor has made of the same type.
func decodeCursor(text string, m proto.Message) error {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || wire.Unmarshal(b, m, audit.MaxElements) != nil || proto.Size(m) != len(b) {
		return dsv.Invalid("after", "is not what an earlier answer of this call has given")
	}
	return nil
}
